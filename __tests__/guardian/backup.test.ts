/** Tests the guardian's alerts for late, recovered and missing backups, and its backup metrics. */
import { BackupMonitor } from "../../runtime/guardian/backup-monitor";
import { formatMetrics } from "../../runtime/guardian/metrics";
import { double, NomadVariables, type Double } from "./doubles";

const START = Date.parse("2026-01-01T12:00:00Z");
const MINUTE = 60_000;
const SETTINGS = { variable: "gvfx/backup/status", lateAfterMs: 40 * MINUTE, copies: false };
const at = (minutes: number) => new Date(START + minutes * MINUTE).toISOString();

describe("backup monitoring", () => {
  let now = START;
  let nomad: NomadVariables;
  let server: Double;
  let alerts: { severity: string; summary: string; facts: Record<string, string | number> }[];
  let log: string[];

  beforeEach(async () => {
    now = START;
    nomad = new NomadVariables();
    server = await double(nomad.answer);
    alerts = [];
    log = [];
  });
  afterEach(() => server.close());

  const createMonitor = (settings = {}) =>
    new BackupMonitor(
      { ...SETTINGS, ...settings, namespace: "staging" },
      { address: server.url, token: "nomad-token" },
      { now: () => now, log: (_level, message) => log.push(message) },
      (severity, summary, facts) => alerts.push({ severity, summary, facts }),
    );
  const backup = (items: Record<string, string>) => nomad.entries.set(SETTINGS.variable, items);
  const checkAtMinute = async (minutes: number, monitor: { check(): Promise<void> }) => {
    now = START + minutes * MINUTE;
    await monitor.check();
  };

  test("a late backup alerts, alerts again after an hour, and resolves", async () => {
    const monitor = createMonitor();
    backup({ recoveryPoint: at(0), lastSuccess: at(1), snapshot: "6a1f" });
    for (const minutes of [1, 39, 40]) await checkAtMinute(minutes, monitor);
    expect(alerts).toEqual([]);
    for (const minutes of [41, 42, 100, 102]) await checkAtMinute(minutes, monitor);
    expect(alerts.map(({ severity, summary }) => [severity, summary.split(":")[0]])).toEqual([
      ["critical", "the newest backup is 41 min old, over the limit of 40 min"],
      ["critical", "the newest backup is 102 min old, over the limit of 40 min"],
    ]);
    expect(alerts[0]).toMatchObject({
      summary: expect.stringContaining("nomad job status -namespace staging gvfx-backup"),
      facts: { snapshot: "6a1f" },
    });
    backup({ recoveryPoint: at(105), lastSuccess: at(106) });
    await checkAtMinute(107, monitor);
    expect(alerts.slice(2)).toEqual([
      expect.objectContaining({ severity: "info", summary: "Resolved: the newest backup is 2 min old" }),
    ]);
    expect(
      server.requests.every(
        ({ path, headers }) => path === "/v1/var/gvfx/backup/status" && headers["x-nomad-token"] === "nomad-token",
      ),
    ).toBe(true);
  });

  test("the reason of the last failure is in the alert", async () => {
    backup({
      recoveryPoint: at(-100),
      lastSuccess: at(-99),
      lastFailure: at(-5),
      failure: "database: the disk is full",
    });
    await checkAtMinute(0, createMonitor());
    expect(alerts[0].summary).toContain("The last run failed: database: the disk is full.");
  });

  test("a platform without any backup alerts after a grace period", async () => {
    const monitor = createMonitor();
    await checkAtMinute(0, monitor);
    await checkAtMinute(40, monitor);
    expect(alerts).toEqual([]);
    await checkAtMinute(41, monitor);
    expect(alerts).toEqual([
      expect.objectContaining({ severity: "critical", summary: expect.stringContaining("there is no backup yet") }),
    ]);
  });

  test("while Nomad is unreachable, the last status read keeps aging", async () => {
    const monitor = createMonitor();
    backup({ recoveryPoint: at(0), lastSuccess: at(1) });
    await checkAtMinute(1, monitor);
    nomad.outage = true;
    await checkAtMinute(39, monitor);
    expect([alerts, log]).toEqual([
      [],
      [expect.stringContaining("the backup's status cannot be read: Nomad answered 500")],
    ]);
    await checkAtMinute(41, monitor);
    expect(alerts).toHaveLength(1);
    expect(monitor.gauges().age_seconds).toBe(41 * 60);
  });

  test("a late off-site copy alerts even if the local backup is fresh", async () => {
    backup({ recoveryPoint: at(0), lastSuccess: at(1), copied: at(-100), warning: "no off-site copy in S3: refused" });
    await checkAtMinute(2, createMonitor({ copies: true }));
    expect(alerts).toEqual([
      expect.objectContaining({
        severity: "critical",
        summary: expect.stringMatching(
          /^the newest off-site copy of the backup is 102 min old.*no off-site copy in S3: refused/,
        ),
      }),
    ]);
  });

  test("a recovery point in the future alerts, and has no age", async () => {
    const monitor = createMonitor({ copies: true });
    backup({ recoveryPoint: at(10), copied: at(10) });
    await checkAtMinute(0, monitor);
    expect(alerts).toMatchObject(Array(2).fill({ severity: "critical", summary: expect.stringContaining("future") }));
    expect(monitor.gauges()).toEqual({ late_after_seconds: 2_400 });
  });

  test("the gauges include only known values", async () => {
    const monitor = createMonitor();
    expect(monitor.gauges()).toEqual({ late_after_seconds: 2_400 });
    backup({ recoveryPoint: at(0), lastSuccess: at(1), bytes: "123", seconds: "60", checked: at(-60) });
    await checkAtMinute(2, monitor);
    expect(monitor.gauges()).toEqual({
      age_seconds: 120,
      last_success: START / 1000 + 60,
      last_check: START / 1000 - 3600,
      size_bytes: 123,
      duration_seconds: 60,
      late_after_seconds: 2_400,
    });
    const text = formatMetrics({
      triggers: {},
      overall: "pass",
      gauges: {},
      counters: {},
      switches: { workerOwner: "nomad", traffic: "nomad" },
      backup: monitor.gauges(),
      systemJobs: { evaluations: {}, failed: {} },
      revivals: {},
      spread: {},
      versions: {},
      procedures: [],
    });
    expect(text).toContain("# TYPE gvfx_backup_age_seconds gauge\ngvfx_backup_age_seconds 120\n");
    expect(text).toContain(`gvfx_backup_last_success ${START / 1000 + 60}\n`);
    expect(text).not.toContain("undefined");
  });
});
