/** Metrics and alerts, tested with the lab's real Prometheus. */
import { METRICS_SCRAPE_TARGETS } from "../../contracts/services";
import { alertRules } from "../../constructs/metrics/rules";
import { defineDashboard } from "../../constructs/metrics/dashboard";
import { getBackupNode } from "../../environments/schema";
import { run } from "../../scripts/systems/run";
import { findPublishedPortAddress, listLabMachines } from "../../lab/systems/machines";
import { describeUnless } from "../systems/terraform/support/terraform";
import { requestApp, environment, eventually, GVFX_LAB, gvfxLab, lab, labMissing } from "./support/lab-fixture";

const at = (machine: string, port: number): string =>
  `http://${findPublishedPortAddress(
    listLabMachines(environment, lab).find(({ name }) => name === machine)!,
    port,
  )}`;
const own = getBackupNode(environment).name;

async function ask<T>(path: string): Promise<T> {
  const response = await fetch(`${at(own, Number(environment.metrics!.port))}/api/v1/${path}`);
  const { status, data, error } = (await response.json()) as { status: string; data: T; error?: string };
  if (status !== "success") throw new Error(error);
  return data;
}

const found = async (expr: string): Promise<readonly { readonly metric: Record<string, string> }[]> =>
  (await ask<{ result: { metric: Record<string, string> }[] }>(`query?query=${encodeURIComponent(expr)}`)).result;

interface Reported {
  readonly body: { readonly kind: string; readonly severity: string; readonly summary: string };
}
const fetchNotices = async (): Promise<readonly string[]> => {
  const response = await fetch(`${at("exchange", lab.exchange.alertsPort)}/lab/alerts`);
  const { alerts } = (await response.json()) as { alerts: Reported[] };
  return alerts.filter(({ body }) => body.kind === "measured").map(({ body }) => `${body.severity}: ${body.summary}`);
};

describeUnless(labMissing() ?? (environment.metrics ? undefined : "the lab has no metrics"), "metrics", () => {
  test("every service with metrics is scraped, and answers", async () => {
    await eventually(60, async () => {
      const { activeTargets } = await ask<{
        activeTargets: { labels: { job: string }; health: string; lastError: string }[];
      }>("targets?state=active");
      expect(activeTargets.filter(({ health }) => health !== "up").map(({ lastError }) => lastError)).toEqual([]);
      const jobs = new Set(activeTargets.map(({ labels }) => labels.job));
      expect([...jobs].sort()).toEqual([...METRICS_SCRAPE_TARGETS.map(({ name }) => name), "consul", "nomad"].sort());
    });
  });

  test("every dashboard panel's query returns data from Prometheus, except the order and backup panels", async () => {
    const panels = defineDashboard(environment).sections.flatMap((section) => section.panels);
    // These panels may be empty: the doubles record orders only at the exchange, and the first backup may take ten
    // minutes.
    const later = ["Orders per 10 minutes", "Backup age", "Backup lag"];
    const drawn = panels.filter(({ title }) => !later.includes(title));
    await eventually(60, async () => {
      const lines = await Promise.all(
        drawn.map(async ({ expr, title }) => [title, (await found(expr)).length] as const),
      );
      expect(lines.filter(([, count]) => count === 0)).toEqual([]);
    });
  });

  test("the Postgres exporter counts the connections of all database roles, and none of its collectors fails", async () => {
    await eventually(60, async () => {
      const [connections] = await requestApp(
        "SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'client backend'",
      );
      // This query's own connection, and the exporter's, come and go.
      expect(await found(`abs(gvfx_postgres_connections - ${connections}) <= 1`)).toHaveLength(1);
      expect(await found("pg_scrape_collector_success == 1")).not.toEqual([]);
      expect(await found("pg_scrape_collector_success == 0")).toEqual([]);
    });
  });

  test("killing the witness node sends one alert that includes the fix, and its return sends a resolved notification", async () => {
    const before = (await fetchNotices()).length;
    const { summary, help } = alertRules(environment).find(({ alert }) => alert === "NodeAway")!;
    const said = summary.replace("{{ $labels.node }}", "witness");
    await gvfxLab("break", "kill", "witness");
    try {
      await eventually(150, async () =>
        expect((await fetchNotices()).slice(before)).toEqual([`critical: ${said}. ${help}`]),
      );
    } finally {
      await gvfxLab("heal");
    }
    await eventually(150, async () => expect((await fetchNotices()).slice(before)[1]).toBe(`info: Resolved: ${said}`));
    const { output } = await run(process.execPath, ["scripts/gvfx.mjs", "status", "--since", "10m"], { env: GVFX_LAB });
    expect(output).toMatch(/witness +alert NodeAway for \d+/);
    expect(output).not.toMatch(/Not checked/);
  });

  test("the guardian exports each Nomad job's version as a metric, so that deploys can be marked on graphs", async () => {
    expect((await found("gvfx_guardian_job_version")).map(({ metric }) => metric.exported_job)).toContain("gvfx-api");
  });
});
