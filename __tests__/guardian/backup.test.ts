/** Tests the guardian's alerts for late, recovered and missing backups, and its backup metrics. */
import { BackupMonitor } from "../../runtime/guardian/backup-monitor";
import { formatMetrics } from "../../runtime/guardian/metrics";
import { double, NomadVariables, type Double } from "./support/doubles";
import { BackupStatusCache } from "../../runtime/guardian/backup-variables";
import { NomadClient } from "../../runtime/shared/nomad";
import { PageRecorder } from "./support/page-recorder";

const START = Date.parse("2026-01-01T12:00:00Z");
const MINUTE = 60_000;
const SETTINGS = { variable: "gvfx/backup/status", lateAfterMs: 40 * MINUTE, copies: false };
const at = (minutes: number) => new Date(START + minutes * MINUTE).toISOString();

describe("backup monitoring", () => {
  let now = START;
  let nomad: NomadVariables;
  let server: Double;
  let alerts: { severity: string; summary: string; facts: Record<string, string> }[];
  let log: string[];

  beforeEach(async () => {
    now = START;
    nomad = new NomadVariables();
    server = await double(nomad.answer);
    alerts = [];
    log = [];
  });
  afterEach(() => server.close());

  function createMonitor(settings = {}) {
    const client = new NomadClient({ address: server.url, token: "nomad-token" }, "staging");
    const variables = new BackupStatusCache([SETTINGS.variable], client, (_level, message) => log.push(message));
    const { pages } = new PageRecorder(
      () => now,
      ({ severity, summary, ...facts }) => alerts.push({ severity, summary, facts }),
    );
    const monitor = new BackupMonitor(
      { ...SETTINGS, ...settings, namespace: "staging" },
      variables,
      { now: () => now, steadyNow: () => now },
      pages,
    );
    const check = () => variables.refresh().then(() => (monitor.report(), pages.remind()));
    return { check, pages, gauges: () => monitor.gauges() };
  }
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
    expect(alerts.map(({ severity, summary }) => [severity, /the newest[^:]*/.exec(summary)![0]])).toEqual([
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

  test("the alert for a late backup includes the reason why the last backup run failed", async () => {
    backup({
      recoveryPoint: at(-100),
      lastSuccess: at(-99),
      lastFailure: at(-5),
      failure: "database: the disk is full",
    });
    await checkAtMinute(0, createMonitor());
    expect(alerts[0].summary).toContain("The last run failed: database: the disk is full.");
  });

  test("backup runs that fail with the same cause raise one alert, with the backup job as its source, and a success resolves it", async () => {
    const monitor = createMonitor();
    for (const minute of [1, 16]) {
      backup({
        recoveryPoint: at(0),
        lastSuccess: at(0),
        lastFailure: at(minute),
        failure: `database: lost at ${at(minute)}`,
      });
      await checkAtMinute(minute, monitor);
    }
    backup({ recoveryPoint: at(30), lastSuccess: at(31), lastFailure: at(16), failure: "database: lost" });
    await checkAtMinute(31, monitor);
    expect(alerts).toMatchObject([
      {
        severity: "critical",
        summary: `the backup failed: database: lost at ${at(1)}`,
        facts: { kind: "backup", source: "gvfx-backup" },
      },
      { severity: "info", summary: "the backup works again" },
    ]);
  });

  test("an incomplete backup warns once for each newly missing part, even while a backup failure is also reported", async () => {
    const monitor = createMonitor();
    const status = { recoveryPoint: at(0), lastSuccess: at(0) };
    for (const warning of ["no snapshot", "no snapshot", "no snapshot; damaged"]) {
      backup({ ...status, warning, ...(warning.includes("damaged") && { lastFailure: at(1), failure: "killed" }) });
      await checkAtMinute(1, monitor);
    }
    backup(status);
    await checkAtMinute(2, monitor);
    expect(alerts.map(({ severity }) => severity)).toEqual(["warning", "critical", "warning", "info", "info"]);
    expect(alerts[2].summary).toBe("the backup is incomplete: no snapshot; damaged");
  });

  test("a backup that had to run on the data node instead of the backup node warns only while a node is down", async () => {
    const monitor = createMonitor();
    backup({
      recoveryPoint: at(0),
      lastSuccess: at(0),
      node: "server-1",
      dataNode: "server-1",
      warning: "the run was on the data node, because server-2 is unavailable",
    });
    await checkAtMinute(1, monitor);
    monitor.pages.raise("outage", "outage", { key: "node:server-2", severity: "critical", summary: "down" });
    await checkAtMinute(2, monitor);
    expect(alerts.map(({ severity }) => severity)).toEqual(["critical", "warning"]);
  });

  test("a platform without any backup alerts after a grace period", async () => {
    const monitor = createMonitor();
    await checkAtMinute(0, monitor);
    await checkAtMinute(39, monitor);
    expect(alerts).toEqual([]);
    await checkAtMinute(41, monitor);
    expect(alerts).toEqual([
      expect.objectContaining({ severity: "critical", summary: expect.stringContaining("there is no backup yet") }),
    ]);
  });

  test("while Nomad is unreachable, the backup's age is computed from the last status read, so a late backup still alerts", async () => {
    const monitor = createMonitor();
    backup({ recoveryPoint: at(0), lastSuccess: at(1) });
    await checkAtMinute(1, monitor);
    nomad.outage = true;
    await checkAtMinute(39, monitor);
    expect([alerts, log]).toEqual([
      [],
      [expect.stringContaining("gvfx/backup/status cannot be read: Nomad answered 500")],
    ]);
    await checkAtMinute(41, monitor);
    expect(alerts).toHaveLength(1);
    expect(monitor.gauges().age_seconds).toBe(41 * 60);
  });

  test("a late off-site copy alerts even if the local backup is fresh", async () => {
    backup({ recoveryPoint: at(0), lastSuccess: at(1), copied: at(-100), warning: "no off-site copy in S3: refused" });
    await checkAtMinute(2, createMonitor({ copies: true }));
    expect(alerts.filter(({ severity }) => severity === "critical")).toEqual([
      expect.objectContaining({
        severity: "critical",
        summary: expect.stringMatching(
          /^the newest off-site copy of the backup is 102 min old.*no off-site copy in S3: refused/,
        ),
      }),
    ]);
  });

  test("a backup whose recovery point is in the future alerts, and exports no age gauge", async () => {
    const monitor = createMonitor({ copies: true });
    backup({ recoveryPoint: at(10), copied: at(10) });
    await checkAtMinute(0, monitor);
    expect(alerts).toMatchObject(Array(2).fill({ severity: "critical", summary: expect.stringContaining("future") }));
    expect(monitor.gauges()).toEqual({ late_after_seconds: 2_400 });
  });

  test("the backup metrics omit each gauge whose value is not known yet", async () => {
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
