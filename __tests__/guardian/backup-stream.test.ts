/** Tests the guardian's monitoring of the backup stream's report, against a double of Nomad's variables. */
import { BackupStreamMonitor } from "../../runtime/guardian/backup-stream-monitor";
import { double, NomadVariables, type Double } from "./support/doubles";
import { BackupStatusCache } from "../../runtime/guardian/backup-variables";
import { NomadClient } from "../../runtime/shared/nomad";
import { PageRecorder } from "./support/page-recorder";

const START = Date.parse("2026-01-01T12:00:00Z");
const SETTINGS = { job: "gvfx-backup-stream", variable: "gvfx/backup/stream", maxLagMs: 120_000, namespace: "gvfx" };
const isoTimeAt = (seconds: number): string => new Date(START + seconds * 1_000).toISOString();

let now: number;
let explained: boolean;
let nomad: NomadVariables;
let server: Double;
let alerts: [second: number, severity: string][];
let watch: BackupStreamMonitor;
let variables: BackupStatusCache;
let pages: PageRecorder["pages"];

beforeEach(async () => {
  [now, explained, alerts] = [0, false, []];
  nomad = new NomadVariables();
  server = await double(nomad.answer);
  const clock = () => START + now * 1_000;
  const client = new NomadClient({ address: server.url, token: "nomad-token" }, "gvfx");
  variables = new BackupStatusCache([SETTINGS.variable], client, () => undefined);
  ({ pages } = new PageRecorder(clock, ({ severity }) => alerts.push([now, severity])));
  watch = new BackupStreamMonitor(
    { ...SETTINGS, backupVariable: "" },
    variables,
    { now: clock, steadyNow: clock },
    pages,
  );
});
afterEach(() => server.close());

const storeReport = (reported: number, until: number, more: Record<string, string> = { base: "r1" }): unknown =>
  nomad.entries.set(SETTINGS.variable, { reportedAt: isoTimeAt(reported), until: isoTimeAt(until), ...more });

async function checkAt(...seconds: number[]): Promise<void> {
  for (now of seconds) {
    pages.setPlannedStates(explained ? ["planned-downtime"] : []);
    await variables.refresh();
    watch.report();
    pages.remind();
  }
}

test("a backup stream report older than maxLag alerts, alerts again after an hour, and is resolved by a fresh report", async () => {
  storeReport(10, 8);
  await checkAt(10, 129, 131, 500, 3_731);
  storeReport(3_740, 3_738);
  await checkAt(3_745, 3_760);
  expect(alerts).toEqual([
    [131, "critical"],
    [3_731, "critical"],
    [3_745, "info"],
  ]);
});

test.each([
  ["never was written", false],
  ["cannot be read", true],
])("a backup stream report that %s raises an alert after maxLag", async (_, outage) => {
  nomad.outage = outage;
  await checkAt(0, 119, 121);
  expect(alerts).toEqual([[121, "critical"]]);
});

test("a backup stream report with a future timestamp counts as missing, and raises an alert after maxLag", async () => {
  storeReport(600, 598);
  await checkAt(0, 121);
  expect([alerts, watch.gauges().lag_seconds]).toEqual([[[121, "critical"]], undefined]);
});

test("a recovery point in the future gives no lag gauge, instead of a lag of zero", async () => {
  storeReport(0, 600);
  await checkAt(0);
  expect(watch.gauges()).toEqual({ max_lag_seconds: 120 });
});

test("a large backup lag raises no alert while the backup stream's job does not report itself as late, as during a data import", async () => {
  storeReport(600, 0);
  await checkAt(605);
  expect([alerts, watch.gauges().lag_seconds]).toEqual([[], 600]);
});

test("a backup stream that reports being late raises one alert, which only an up-to-date recovery point resolves", async () => {
  storeReport(200, 0, { base: "r1", late: "the newest recovery point is 200 s old" });
  await checkAt(200, 210);
  // A restarted job reports no lag at first.
  storeReport(220, 0);
  await checkAt(220);
  storeReport(240, 238);
  await checkAt(240);
  expect(alerts).toEqual([
    [200, "critical"],
    [240, "info"],
  ]);
});

test("each break in the WAL chain raises one alert, which a new base backup resolves; an already repaired break raises none", async () => {
  const broken = (at: number) => ({ brokenAt: isoTimeAt(at), broken: "the slot is lost" });
  for (const [second, more] of [
    [0, { ...broken(-3_600), base: "r1" }],
    [100, broken(90)],
    [200, broken(90)],
    [300, { ...broken(290), base: "r2" }],
    [400, { ...broken(290), base: "r2" }],
  ] as const) {
    storeReport(second, second, more);
    await checkAt(second);
  }
  expect(alerts).toEqual([
    [100, "critical"],
    [300, "critical"],
    [400, "info"],
  ]);
});

test("missing backup stream reports raise no alert during an outage or planned downtime, and maxLag is timed from its end", async () => {
  storeReport(0, 0);
  explained = true;
  await checkAt(200, 900);
  explained = false;
  await checkAt(910, 1_019, 1_021);
  expect(alerts).toEqual([[1_021, "critical"]]);
});

test("the lag gauge is the lag at the report's time, grows once the report is stale, and is absent without a base backup", async () => {
  storeReport(10, 8);
  await checkAt(30);
  expect(watch.gauges()).toEqual({ lag_seconds: 2, max_lag_seconds: 120 });
  await checkAt(108);
  expect(watch.gauges().lag_seconds).toBe(100);
  storeReport(110, 108, {});
  await checkAt(110);
  expect(watch.gauges()).toEqual({ max_lag_seconds: 120 });
});
