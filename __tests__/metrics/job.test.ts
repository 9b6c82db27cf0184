import { METRICS_SCRAPE_TARGETS, listJobConsulServices } from "../../contracts/services";
import { JOB_BUILDERS } from "../../constructs/jobs/catalog";
import { DRAIN_SCRIPT_PATH } from "../../constructs/jobs/drain";
import { metricsJob } from "../../constructs/metrics/job";
import { listExporterSqlQueries } from "../../constructs/metrics/queries";
import { renderJob } from "../../constructs/nomad/render";
import { production } from "../../environments/example";
import { parseEnvironment } from "../../environments/parse";
import { environment, pinned } from "../jobs/support/example-environment";

test("Prometheus scrapes no service that waits for open connections to close when it stops", () => {
  const drained = Object.values(JOB_BUILDERS)
    .map((build) => build(environment, pinned))
    .filter(({ group }) => JSON.stringify(group).includes(DRAIN_SCRIPT_PATH));
  expect(drained.map(({ id }) => id)).toEqual(["gvfx-api"]);
  const scrapedServices = METRICS_SCRAPE_TARGETS.map(({ service }) => service);
  for (const { id } of drained)
    for (const service of listJobConsulServices(id)) expect(scrapedServices).not.toContain(service);
});

test("Go templates in Prometheus's alert rules are escaped so that Nomad's template rendering leaves them unchanged", () => {
  const [{ Templates }] = renderJob(metricsJob(environment, pinned)).TaskGroups[0].Tasks;
  const rules = Templates!.find(({ DestPath }) => DestPath === "local/rules.json")!.EmbeddedTmpl;
  expect(rules).toContain('{{ "{{" }} $labels.node }} is unreachable');
  // Apart from the escaped braces, the file must contain no template action for Nomad to evaluate.
  expect(rules.replaceAll('{{ "{{" }}', "")).not.toContain("{{");
});

test("the candle age metric uses the shortest configured candle interval, whatever order the intervals are listed in", () => {
  const other = parseEnvironment("production", {
    ...production,
    coverage: { ...production.coverage, intervals: ["1M", "4h", "15m", "1h"] },
  });
  const feeds = listExporterSqlQueries(other).find(({ name }) => name === "gvfx_feed")!.sql;
  expect(feeds).toContain("max(open_time) + interval '15 minutes' FROM bingx_candles");
  expect(feeds).toContain("AND interval = '15m'");
});

test.each(["server-1", "server-2"])(
  "Prometheus avoids the data node %s, but can be placed there when no other node is left",
  (node) => {
    const moved = { ...environment, dataPlane: { ...environment.dataPlane, node } };
    const [{ Constraints, Affinities }] = renderJob(metricsJob(moved, pinned)).TaskGroups;
    expect(Constraints.map(({ LTarget }) => LTarget)).toEqual(["${node.class}"]);
    expect(Affinities).toEqual([{ LTarget: "${node.unique.name}", Operand: "=", RTarget: node, Weight: -100 }]);
  },
);
