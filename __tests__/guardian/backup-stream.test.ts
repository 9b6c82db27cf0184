/** Tests the guardian's monitoring of the backup stream's report, against a double of Nomad's variables. */
import { BackupStreamMonitor } from "../../runtime/guardian/backup-stream-monitor";
import { double, NomadVariables, type Double } from "./doubles";

const START = Date.parse("2026-01-01T12:00:00Z");
const SETTINGS = { job: "gvfx-backup-stream", variable: "gvfx/backup/stream", maxLagMs: 120_000, namespace: "gvfx" };
const isoTimeAt = (seconds: number): string => new Date(START + seconds * 1_000).toISOString();

let now: number;
let explained: boolean;
let nomad: NomadVariables;
let server: Double;
let alerts: [second: number, severity: string][];
let watch: BackupStreamMonitor;

beforeEach(async () => {
  [now, explained, alerts] = [0, false, []];
  nomad = new NomadVariables();
  server = await double(nomad.answer);
  watch = new BackupStreamMonitor(
    SETTINGS,
    { address: server.url, token: "nomad-token" },
    { now: () => START + now * 1_000, log: () => undefined },
    (severity) => void alerts.push([now, severity]),
    () => explained,
  );
});
afterEach(() => server.close());

const storeReport = (reported: number, until: number, more: Record<string, string> = { base: "r1" }): unknown =>
  nomad.entries.set(SETTINGS.variable, { reportedAt: isoTimeAt(reported), until: isoTimeAt(until), ...more });

async function checkAt(...seconds: number[]): Promise<void> {
  for (now of seconds) await watch.check();
}

test("a stale report pages after maxLag, again after an hour, and resolves", async () => {
  storeReport(10, 8);
  await checkAt(10, 130, 131, 500, 3_731);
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
])("a report that %s pages too", async (_, outage) => {
  nomad.outage = outage;
  await checkAt(0, 120, 121);
  expect(alerts).toEqual([[121, "critical"]]);
});

test("a report from the future counts as missing", async () => {
  storeReport(600, 598);
  await checkAt(0, 121);
  expect([alerts, watch.gauges().lag_seconds]).toEqual([[[121, "critical"]], undefined]);
});

test("a recovery point in the future is not a lag of zero", async () => {
  storeReport(0, 600);
  await checkAt(0);
  expect(watch.gauges()).toEqual({ max_lag_seconds: 120 });
});

test("does not page for a lag in a fresh report, which the stream's job pages for itself", async () => {
  storeReport(600, 0);
  await checkAt(605);
  expect([alerts, watch.gauges().lag_seconds]).toEqual([[], 600]);
});

test("missing reports during an outage or a declared downtime do not page, and the job gets the full limit afterwards", async () => {
  storeReport(0, 0);
  explained = true;
  await checkAt(200, 900);
  explained = false;
  await checkAt(910, 1_020, 1_021);
  expect(alerts).toEqual([[1_021, "critical"]]);
});

test("the lag is measured at the report's time, grows once the report is stale, and requires a base backup", async () => {
  storeReport(10, 8);
  await checkAt(30);
  expect(watch.gauges()).toEqual({ lag_seconds: 2, max_lag_seconds: 120 });
  await checkAt(108);
  expect(watch.gauges().lag_seconds).toBe(100);
  storeReport(110, 108, {});
  await checkAt(110);
  expect(watch.gauges()).toEqual({ max_lag_seconds: 120 });
});
