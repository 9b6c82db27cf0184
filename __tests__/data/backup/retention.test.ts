/**
 * Tests snapshot retention by running the backup job's awk programs on listings in the format of `restic snapshots
 * --json`.
 */
import { execFileSync } from "node:child_process";
import { RETENTION_PROGRAM, SNAPSHOT_TABLE_AWK } from "../../../constructs/jobs/backup-retention";

const HOUR = 3_600;
const DAY = 24 * HOUR;
/** Start of the test timeline, a Monday, as a Unix time in seconds. */
const START = Date.parse("2026-01-05T00:00:00Z") / 1000;
const iso = (seconds: number): string => new Date((START + seconds) * 1000).toISOString();

interface ListedSnapshot {
  readonly name: string;
  readonly time: string;
  readonly tags: readonly string[];
}
const legacySnapshot = (name: string, at: number, ...more: string[]): ListedSnapshot => ({
  name,
  time: iso(at),
  tags: ["gvfx", ...more],
});
const baseSnapshot = (name: string, at: number, system = "1"): ListedSnapshot =>
  legacySnapshot(name, at, `run:${name}`, `system:${system}`);
const streamSnapshot = (of: string, at: number, name = `${of}+`): ListedSnapshot => ({
  name,
  time: iso(at),
  tags: ["gvfx-stream", "stream:s", `base:${of}`, `until:${iso(at - 1)}`],
});
/** Returns one base backup per day, each with a stream snapshot that extends past the next day's base backup. */
const dailyBackups = (count: number, from = 0): ListedSnapshot[] =>
  Array.from({ length: count }, (_, n) => from + n).flatMap((n) => [
    baseSnapshot(`d${n}`, n * DAY + HOUR),
    streamSnapshot(`d${n}`, (n + 1) * DAY + HOUR + 60),
  ]);

const awk = (input: string, ...args: string[]): string[] =>
  execFileSync("awk", args, { input, encoding: "utf8" }).split("\n").filter(Boolean);
function snapshotTable(snapshots: readonly ListedSnapshot[]): string[] {
  const listing = snapshots.map(({ name, time, tags }) => {
    const id = Buffer.from(name).toString("hex");
    return { time, tree: "00", paths: ["/a"], uid: 0, tags, summary: { backup_start: time }, id, short_id: "ff" };
  });
  return awk(`${JSON.stringify(listing)}\n`, SNAPSHOT_TABLE_AWK);
}
function keptSnapshots(
  snapshots: readonly ListedSnapshot[],
  policy: Readonly<Record<string, string | number>> = {},
): string[] {
  const rows = snapshotTable(snapshots).sort((a, b) => Number(b.split(" ")[1]) - Number(a.split(" ")[1]));
  const variables = Object.entries({ keepLast: 2, keepDaily: 0, keepWeekly: 0, keepWal: 2 * DAY, live: "", ...policy });
  return awk(
    `${rows.join("\n")}\n`,
    ...variables.flatMap(([name, value]) => ["-v", `${name}=${value}`]),
    RETENTION_PROGRAM,
  ).map((row) => Buffer.from(row.split(" ")[0], "hex").toString());
}

test.each([
  "2024-02-29T23:59:59.25Z",
  "2026-01-01T00:00:00Z",
  "2026-12-31T01:02:03.5+05:30",
  "2026-03-01T22:00:00-08:00",
])("the snapshot table converts restic's timestamp %s to epoch seconds", (time) => {
  expect(Number(snapshotTable([{ name: "a", time, tags: ["gvfx"] }])[0].split(" ")[1])).toBe(Date.parse(time) / 1000);
});

test("the snapshot table is empty if restic lists no snapshots, or only snapshots that other programs made", () => {
  expect([snapshotTable([]), snapshotTable([{ name: "a", time: iso(0), tags: ["gvfx-other"] }])]).toEqual([[], []]);
});

test("keeps the latest WAL snapshot of each base backup within the keepWal period, and lists them newest first, each after its base backup", () => {
  expect(keptSnapshots([...dailyBackups(4), streamSnapshot("d3", 3 * DAY + 2 * HOUR, "superseded")])).toEqual([
    "d3",
    "d3+",
    "d2",
    "d2+",
  ]);
});

test("keeps an older base backup and its WAL if they are needed to restore to the start of the keepWal period", () => {
  expect(
    keptSnapshots([...dailyBackups(3), baseSnapshot("new", 3 * DAY + HOUR), streamSnapshot("new", 3 * DAY + 2 * HOUR)]),
  ).toEqual(["new", "new+", "d2", "d2+", "d1", "d1+"]);
});

test("keeps daily and weekly base backups that are older than the keepWal period, but not their WAL snapshots", () => {
  expect(keptSnapshots(dailyBackups(16), { keepWal: DAY, keepDaily: 3, keepWeekly: 3 })).toEqual([
    "d15",
    "d15+",
    "d14",
    "d13",
    "d6",
  ]);
});

test("keeps the newest keepLast base backups that have no WAL, until backups with WAL cover the whole keepWal period", () => {
  const old = [legacySnapshot("a", 0), legacySnapshot("b", 600), baseSnapshot("c", 1200)];
  expect(keptSnapshots(old)).toEqual(["c", "b"]);
  expect(keptSnapshots([...old, ...dailyBackups(1)])).toEqual(["d0", "d0+", "c", "b"]);
  expect(keptSnapshots([...old, ...dailyBackups(2)])).toEqual(["d1", "d1+", "d0", "d0+"]);
});

test("newer base backups without a WAL stream do not cause the last base backup with WAL, or its WAL, to expire", () => {
  const fallback = [10, 11, 12].map((day) => baseSnapshot(`f${day}`, day * DAY));
  expect(keptSnapshots([...dailyBackups(1), ...fallback])).toEqual(["f12", "f11", "d0", "d0+"]);
});

test("the first backup of a platform that was rebuilt after a month of downtime does not cause the old backups to expire", () => {
  const rebuilt = [baseSnapshot("new", 30 * DAY, "2"), streamSnapshot("new", 30 * DAY + 600)];
  expect(keptSnapshots([...dailyBackups(2), ...rebuilt])).toEqual(["new", "new+", "d1", "d1+", "d0", "d0+"]);
});

test("backups of a rebuilt platform's empty database do not displace the old database's daily backup of the same day", () => {
  const empty = [1, 2, 3].map((n) => baseSnapshot(`e${n}`, n * HOUR, "2"));
  expect(keptSnapshots([baseSnapshot("real", 0), ...empty], { keepDaily: 1 })).toEqual(["e3", "e2", "real"]);
});

test("keeps an old base backup and its WAL snapshot while a WAL stream on disk still refers to that backup", () => {
  expect(keptSnapshots(dailyBackups(4), { keepWal: DAY, live: "d0 " })).toEqual(["d3", "d3+", "d0", "d0+"]);
});

test("always keeps the newest base backup, and any snapshot that an operator tagged keep together with its base backup", () => {
  const pinned = {
    ...streamSnapshot("d0", 2 * HOUR, "pinned"),
    tags: [...streamSnapshot("d0", 2 * HOUR).tags, "keep"],
  };
  const all = [legacySnapshot("audit", 0, "keep"), ...dailyBackups(2), pinned, baseSnapshot("last", 5 * DAY)];
  expect(keptSnapshots(all, { keepLast: 0, keepWal: 0 })).toEqual(["last", "d0", "audit", "pinned"]);
});

test("keeps a WAL snapshot whose base backup is not in this repository for the keepWal period only", () => {
  expect(
    keptSnapshots([streamSnapshot("old", 0), streamSnapshot("recent", 3 * DAY), baseSnapshot("b", 4 * DAY)]),
  ).toEqual(["b", "recent+"]);
});

const withTags = (snapshot: ListedSnapshot, ...tags: string[]): ListedSnapshot => ({
  ...snapshot,
  tags: [...snapshot.tags, ...tags],
});

test("keeps the base backup that a restore rehearsal verified, with its WAL; one verified from S3 is kept only in S3", () => {
  const policy = { keepWal: DAY, verifiedLocal: "d1", verifiedS3: "d0" };
  expect(keptSnapshots(dailyBackups(4), policy)).toEqual(["d3", "d3+", "d1", "d1+"]);
  expect(keptSnapshots(dailyBackups(4), { ...policy, offSite: 1 })).toEqual(["d3", "d3+", "d1", "d1+", "d0", "d0+"]);
});

test("if the last verified base backup is gone, keeps the newest one named in a verified-local tag, and a snapshot with that tag", () => {
  const all = Object.entries({ a: "gone", b: "a", c: "b", d: "b", e: "gone", f: "gone" }).map(([name, verified], n) =>
    withTags(baseSnapshot(name, n), `verified-local:${verified}`),
  );
  expect(keptSnapshots(all, { keepLast: 1, verifiedLocal: "gone" })).toEqual(["f", "d", "b"]);
});

test("of two WAL snapshots of one base backup, keeps the one with the higher sequence number (order tag), regardless of timestamps", () => {
  const streams = [
    withTags(streamSnapshot("b", 900, "ahead"), "order:9"),
    withTags(streamSnapshot("b", 400, "newest"), "order:10"),
  ];
  expect(keptSnapshots([baseSnapshot("b", 0), ...streams])).toEqual(["b", "newest"]);
});

test("backups dated in the future do not cause other backups to expire", () => {
  const all = [...dailyBackups(1), ...dailyBackups(1, 300), baseSnapshot("now", 2 * DAY)];
  expect(keptSnapshots(all, { keepWal: DAY, now: START + 2 * DAY })).toEqual(["d300", "d300+", "now", "d0", "d0+"]);
});
