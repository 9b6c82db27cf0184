import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { WORKER_FAILOVER_GUARANTEES } from "../../../contracts/singleton";
import { loadEnvironment } from "../../../environments/load";
import { parseEnvironment } from "../../../environments/parse";
import { production } from "../../../environments/example";
import { LEASE_TIMING_INEQUALITIES } from "../../../environments/singleton/inequalities";
import { WORKER_SETTING_ROWS } from "../../../lab/docs/worker-settings";
import { replaceTablesBetweenMarkers, renderLeaseTimingsPage, renderWorkerPageTables } from "../../../lab/docs/worker";
import { environment } from "../../jobs/support/example-environment";
import { copyPreviousDrillMeasurements } from "../../../lab/docs/drill";

const root = join(__dirname, "..", "..", "..");

test("the worker docs have a table row for each lease timing inequality and guarantee, even one that was never measured", () => {
  const { inequalities, promises, margins } = renderWorkerPageTables(environment, {
    "dead-after": { measuredMs: 9_120.4, of: 10_000, samples: 7 },
    "hand-over": { measuredMs: 2_100, of: "5 s", samples: 1 },
  });
  for (const { id } of LEASE_TIMING_INEQUALITIES) expect(inequalities).toContain(`| \`${id}\` (`);
  for (const { id } of WORKER_FAILOVER_GUARANTEES) expect(promises).toContain(`| \`${id}\` |`);
  expect(margins).toMatch(/^\| `dead-after` .*\| 9\.12 s against 10 s \(7 /m);
  expect(margins).toMatch(/^\| `take-over` .*\| not measured yet \|$/m);
  expect(inequalities).not.toContain("not measured yet");
  expect(promises).toContain("2.1 s against 5 s (1 ");
  expect(inequalities + promises + margins).not.toContain("undefined");
});

test("the worker docs show the environment's lease settings and timing margins", () => {
  const slow = parseEnvironment("slow", {
    ...production,
    name: "slow",
    lease: { ...production.lease, lockDelay: "14s" },
  });
  const { inequalities, settings } = renderWorkerPageTables(slow, {});
  expect(inequalities).toContain("| lease.deadAfter ≤ lease.lockDelay | 10s ≤ 14s: 4s | 1s |");
  expect(settings).toContain("| lease.lockDelay | 14s |");
});

test("the settings table in the worker docs lists every lease.* field, and each row refers to an existing source file", () => {
  expect(WORKER_SETTING_ROWS.map(({ name }) => name)).toEqual(
    expect.arrayContaining(Object.keys(environment.lease).map((name) => `lease.${name}`)),
  );
  for (const { where } of WORKER_SETTING_ROWS) expect([where, existsSync(join(root, where))]).toEqual([where, true]);
  for (const row of WORKER_SETTING_ROWS)
    expect([row.name, row.value(environment)]).not.toContainEqual(expect.stringMatching(/undefined|^$/));
});

test("the lab environment and the example environment produce identical lease tables in the worker docs", () => {
  expect(renderWorkerPageTables(loadEnvironment("lab"), {})).toEqual(renderWorkerPageTables(environment, {}));
});

test("regenerating a page's tables replaces only the text between the marker comments, and throws if the markers are missing", () => {
  const page = "before\n<!-- a: made by npm run docs -->\nold\n<!-- end of a -->\nafter\n";
  expect(replaceTablesBetweenMarkers(page, { a: "new" })).toBe(
    "before\n<!-- a: made by npm run docs -->\nnew\n<!-- end of a -->\nafter\n",
  );
  expect(() => replaceTablesBetweenMarkers(page, { b: "new" })).toThrow(/<!-- b: made by npm run docs -->/);
  const timings = readFileSync(join(root, "runtime/worker-lease/README.md"), "utf8");
  expect(renderLeaseTimingsPage(timings, environment)).toContain("## Inequalities");
});

test("without a drill report, regenerating the worker docs keeps the earlier measurements and shows the new lease settings", () => {
  const margins = {
    "dead-after": { measuredMs: 9_120, of: 10_000, samples: 7 },
    "hand-over": { measuredMs: 2_100, of: "5 s", samples: 1 },
  };
  const slow = parseEnvironment("slow", {
    ...production,
    name: "slow",
    lease: { ...production.lease, lockDelay: "14s" },
  });
  const render = (...args: Parameters<typeof renderWorkerPageTables>) =>
    Object.values(renderWorkerPageTables(...args)).join("\n");
  const previous = render(environment, margins);
  for (const text of [previous, previous.replaceAll("\n", "\r\n")])
    expect(copyPreviousDrillMeasurements(render(slow, {}), text)).toBe(render(slow, margins));
});
