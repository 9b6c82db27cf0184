/**
 * Tests snapshot retention by running the backup job's awk programs on listings in the format of `restic snapshots
 * --json`.
 */
import { execFileSync } from "node:child_process";
import { RETENTION_PROGRAM, TABLE_PROGRAM } from "../../../constructs/jobs/backup-retention";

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
  return awk(`${JSON.stringify(listing)}\n`, TABLE_PROGRAM);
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
])("parses the time %s", (time) => {
  expect(Number(snapshotTable([{ name: "a", time, tags: ["gvfx"] }])[0].split(" ")[1])).toBe(Date.parse(time) / 1000);
});

test("an empty listing, and snapshots of other programs, give no rows", () => {
  expect([snapshotTable([]), snapshotTable([{ name: "a", time: iso(0), tags: ["gvfx-other"] }])]).toEqual([[], []]);
});

test("keeps one stream snapshot per base for keepWal, newest base first and each before its stream", () => {
  expect(keptSnapshots([...dailyBackups(4), streamSnapshot("d3", 3 * DAY + 2 * HOUR, "superseded")])).toEqual([
    "d3",
    "d3+",
    "d2",
    "d2+",
  ]);
});

test("keeps the base whose range contains the start of keepWal", () => {
  expect(
    keptSnapshots([...dailyBackups(3), baseSnapshot("new", 3 * DAY + HOUR), streamSnapshot("new", 3 * DAY + 2 * HOUR)]),
  ).toEqual(["new", "new+", "d2", "d2+", "d1", "d1+"]);
});

test("keeps older bases by day and by week, without their streams", () => {
  expect(keptSnapshots(dailyBackups(16), { keepWal: DAY, keepDaily: 3, keepWeekly: 3 })).toEqual([
    "d15",
    "d15+",
    "d14",
    "d13",
    "d6",
  ]);
});

test("keepLast counts bases without a stream, until streams cover keepWal", () => {
  const old = [legacySnapshot("a", 0), legacySnapshot("b", 600), baseSnapshot("c", 1200)];
  expect(keptSnapshots(old)).toEqual(["c", "b"]);
  expect(keptSnapshots([...old, ...dailyBackups(1)])).toEqual(["d0", "d0+", "c", "b"]);
  expect(keptSnapshots([...old, ...dailyBackups(2)])).toEqual(["d1", "d1+", "d0", "d0+"]);
});

test("fallback runs do not expire the streams before them", () => {
  const fallback = [10, 11, 12].map((day) => baseSnapshot(`f${day}`, day * DAY));
  expect(keptSnapshots([...dailyBackups(1), ...fallback])).toEqual(["f12", "f11", "d0", "d0+"]);
});

test("a platform rebuilt after a month expires nothing", () => {
  const rebuilt = [baseSnapshot("new", 30 * DAY, "2"), streamSnapshot("new", 30 * DAY + 600)];
  expect(keptSnapshots([...dailyBackups(2), ...rebuilt])).toEqual(["new", "new+", "d1", "d1+", "d0", "d0+"]);
});

test("the empty database of a rebuilt platform does not replace the day's backup", () => {
  const empty = [1, 2, 3].map((n) => baseSnapshot(`e${n}`, n * HOUR, "2"));
  expect(keptSnapshots([baseSnapshot("real", 0), ...empty], { keepDaily: 1 })).toEqual(["e3", "e2", "real"]);
});

test("keeps a base while a stream's folder refers to it", () => {
  expect(keptSnapshots(dailyBackups(4), { keepWal: DAY, live: "d0 " })).toEqual(["d3", "d3+", "d0", "d0+"]);
});

test("always keeps the newest base, and an operator-tagged snapshot with its base", () => {
  const pinned = {
    ...streamSnapshot("d0", 2 * HOUR, "pinned"),
    tags: [...streamSnapshot("d0", 2 * HOUR).tags, "keep"],
  };
  const all = [legacySnapshot("audit", 0, "keep"), ...dailyBackups(2), pinned, baseSnapshot("last", 5 * DAY)];
  expect(keptSnapshots(all, { keepLast: 0, keepWal: 0 })).toEqual(["last", "d0", "audit", "pinned"]);
});

test("a stream snapshot whose base is in the other repository stays for keepWal", () => {
  expect(
    keptSnapshots([streamSnapshot("old", 0), streamSnapshot("recent", 3 * DAY), baseSnapshot("b", 4 * DAY)]),
  ).toEqual(["b", "recent+"]);
});

const withTags = (snapshot: ListedSnapshot, ...tags: string[]): ListedSnapshot => ({
  ...snapshot,
  tags: [...snapshot.tags, ...tags],
});

test("keeps the verified base backup with its stream; a base backup verified from S3 is kept only in S3", () => {
  const policy = { keepWal: DAY, verifiedLocal: "d1", verifiedS3: "d0" };
  expect(keptSnapshots(dailyBackups(4), policy)).toEqual(["d3", "d3+", "d1", "d1+"]);
  expect(keptSnapshots(dailyBackups(4), { ...policy, offSite: 1 })).toEqual(["d3", "d3+", "d1", "d1+", "d0", "d0+"]);
});

test("keeps the newest existing base that a tag names as verified, and a snapshot with that tag", () => {
  const all = Object.entries({ a: "gone", b: "a", c: "b", d: "b", e: "gone", f: "gone" }).map(([name, verified], n) =>
    withTags(baseSnapshot(name, n), `verified-local:${verified}`),
  );
  expect(keptSnapshots(all, { keepLast: 1, verifiedLocal: "gone" })).toEqual(["f", "d", "b"]);
});

test("keeps the stream snapshot with the highest order tag, regardless of timestamps", () => {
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
