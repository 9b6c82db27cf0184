import type { BackupStatus } from "../../../contracts/backup";
import type { StreamStatus } from "../../../contracts/backup-stream";
import {
  assessContinuousBackup,
  formatContinuousBackupRows,
  type ContinuousBackupStatus,
} from "../../../scripts/health/status/continuous-backup";
import { createCommandHints } from "../../../scripts/systems/connect";
import { environment } from "../../jobs/support/example-environment";

const NOW = new Date("2026-12-22T03:00:00Z");
const ago = (seconds: number): string => new Date(+NOW - seconds * 1_000).toISOString();
const begun = (seconds: number): string => ago(seconds).slice(0, 19).replace(/\D/g, "");
const STREAM: StreamStatus = { reportedAt: ago(8), until: ago(10), stream: begun(90_000), base: "r1" };
const RUNS: BackupStatus = { recoveryPoint: ago(400), recoverableFrom: ago(89_000), stream: STREAM.stream };

function assess(stream: StreamStatus, { runs = RUNS, deployed = NaN, down = "" } = {}): ContinuousBackupStatus {
  const nodes = environment.nodes.map(({ name }) => ({
    name,
    status: name === down ? "down" : "ready",
    eligible: true,
    draining: false,
  }));
  const reports = { runs, stream, deployedAt: Number.isNaN(deployed) ? undefined : new Date(ago(deployed)) };
  return assessContinuousBackup(
    environment,
    reports,
    { nomad: { value: { servers: [], nodes, jobs: [] } } },
    createCommandHints(environment),
    NOW,
  );
}
const withoutBase = (seconds: number): StreamStatus => ({ ...STREAM, stream: begun(seconds), base: undefined });

test("a healthy continuous backup reports its recoverable time range, and its lag as of its latest report", () => {
  expect(assess({ ...STREAM, brokenAt: ago(90_001), broken: "long ago" })).toEqual({
    state: "streaming",
    range: { from: new Date(ago(89_000)), until: new Date(ago(10)) },
    lagSeconds: 2,
  });
});

test("after a backup on the data node, the stream's range is reported only once the backup node is back", () => {
  const runs = { ...RUNS, node: environment.dataPlane.node };
  expect(assess({ ...STREAM, reportedAt: ago(600), until: ago(602) }, { runs }).range).toBeUndefined();
  expect(assess(STREAM, { runs }).range).toEqual({ from: new Date(ago(89_000)), until: new Date(ago(10)) });
});

test.each<[string, ContinuousBackupStatus, RegExp, number]>([
  [
    "a lag over maxLag",
    assess({ ...STREAM, until: ago(129), problem: "the disk is full" }),
    /lag is 2 min.*the disk is full/,
    121,
  ],
  ["a stale report", assess({ ...STREAM, reportedAt: ago(61), until: ago(63) }), /has not reported/, 63],
  ["a report without a valid time", assess({ ...STREAM, reportedAt: "?" }), /has not reported/, 10],
  ["a recovery point in the future", assess({ ...STREAM, until: ago(-600) }), /in the future/, 400],
  ["a report from the future", assess({ ...STREAM, reportedAt: ago(-600), until: ago(-598) }), /in the future/, 400],
  ["no report", assess({}), /never reported/, 400],
  ["no report, long after the deploy", assess({}, { deployed: 121 }), /never reported/, 400],
  ["no mark", assess({ ...withoutBase(121), until: undefined }), /nothing has been received/, 400],
  ["no base backup for too long", assess(withoutBase(1_801)), /no base backup for over 30 min/, 400],
  ["no base backup, and an unknown age", assess({ ...withoutBase(0), stream: "abc" }), /no base backup/, 400],
  [
    "a broken chain",
    assess({ ...withoutBase(20), brokenAt: ago(21), broken: "the slot is lost" }),
    /broke .*the slot is lost/,
    400,
  ],
])("the continuous backup is reported as unhealthy when it has %s", (_, found, what, lagSeconds) => {
  expect(found).toMatchObject({ state: "unhealthy", problem: { what: expect.stringMatching(what) }, lagSeconds });
});

test.each<[string, ContinuousBackupStatus]>([
  ["just deployed", assess({}, { deployed: 30 })],
  ["before its first mark", assess({ ...withoutBase(5), until: undefined })],
  ["during its base backup", assess(withoutBase(300))],
  ["after a restore, with an earlier break on record", assess({ ...withoutBase(20), brokenAt: ago(90_001) })],
])(
  'a new backup stream (%s) has the state "starting", reports no problem, and is not yet used to compute the backup lag',
  (_, found) => {
    expect(found).toEqual({ state: "starting", lagSeconds: 400 });
  },
);

test("a recovery point in the future is left out of the recovery range and the backup lag, but a few seconds of clock skew are tolerated", () => {
  const { range, lagSeconds } = assess(
    { ...STREAM, until: ago(-600) },
    { runs: { ...RUNS, recoveryPoint: ago(-600) } },
  );
  expect([range, lagSeconds]).toEqual([undefined, undefined]);
  expect(assess({ ...STREAM, reportedAt: ago(-20), until: ago(-18) })).toMatchObject({
    state: "streaming",
    lagSeconds: 2,
  });
});

test("no recoverable time range is shown if the stored range is from a different backup stream than the latest report", () => {
  expect(assess({ ...STREAM, stream: begun(100) }).range).toBeUndefined();
});

test('the continuous backup status says "one app node left" when the backup node is down and only the data node runs', () => {
  const stale = { ...STREAM, reportedAt: ago(900), until: ago(902) };
  const found = assess(stale, { down: "server-2" });
  expect(found).toMatchObject({ state: "unhealthy", lagSeconds: 400, singleNode: { node: "server-1" } });
  expect(formatContinuousBackupRows(found).at(-1)).toEqual(["one app node left", expect.stringContaining("server-1")]);
  expect(assess(stale, { down: "server-1" }).singleNode).toBeUndefined();
});

test("the status shows the size of the backup data that still awaits its off-site upload", () => {
  const status = assess(STREAM, { runs: { ...RUNS, backlogBytes: String(230 * 2 ** 20) } });
  expect(formatContinuousBackupRows(status)).toContainEqual(["off-site backlog", "about 230 MiB"]);
});
