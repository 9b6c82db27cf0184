import { chooseRehearsedPoint } from "../../../runtime/backup/rehearsal";

const hour = (number: number): string => new Date(Date.UTC(2026, 0, 1, number)).toISOString();
const snapshot = (digit: string, time: number, tags: string[], hostname = "gvfx") => ({
  id: digit.repeat(64),
  time: hour(time),
  hostname,
  tags,
});
const base = (digit: string, time: number, stream = "s1") =>
  snapshot(digit, time, ["gvfx", `run:r${digit}`, `stream:${stream}`, `from:${hour(time)}`]);
const streamOf = (digit: string, baseDigit: string, time: number, stream = "s1", ...more: string[]) =>
  snapshot(digit, time, ["gvfx-stream", `base:r${baseDigit}`, `stream:${stream}`, `until:${hour(time)}`, ...more]);

/** Returns the run id, and the first digit of the stream snapshot, that are chosen at 10:00. */
function choose(...snapshots: object[]): [string, string | undefined] {
  const { point, run } = chooseRehearsedPoint(JSON.stringify(snapshots), "gvfx", Date.parse(hour(10)));
  const source = point.replay?.source;
  return [run, source?.kind === "snapshot" ? source.id[0] : undefined];
}

test("a rehearsal takes the newest base backup with its newest stream snapshot", () => {
  const older = [base("1", 1), streamOf("a", "1", 2)];
  expect(choose(...older, base("2", 3))).toEqual(["r2", undefined]);
  expect(choose(...older, base("2", 3), streamOf("b", "2", 4), streamOf("c", "2", 5))).toEqual(["r2", "c"]);
});

test("after the clock stepped back, a rehearsal takes the stream snapshot that was stored afterwards", () => {
  const stepped = streamOf("b", "1", 4, "s1", `step:0/3000000@${hour(3)}`);
  expect(choose(base("1", 1), streamOf("a", "1", 8), stepped)).toEqual(["r1", "b"]);
});

test("a backup from the future does not hide those that follow it, but is rehearsed if there is no other", () => {
  const future = [base("1", 20), streamOf("a", "1", 21)];
  expect(choose(...future, base("2", 3, "s2"), streamOf("b", "2", 4, "s2"))).toEqual(["r2", "b"]);
  expect(choose(...future)).toEqual(["r1", "a"]);
});

test("a rehearsal accepts a base backup without tags, and ignores another platform's", () => {
  const foreign = snapshot("2", 2, ["gvfx"], "other");
  expect(choose(snapshot("1", 1, ["gvfx"]), foreign)).toEqual(["-", undefined]);
  expect(() => choose(foreign)).toThrow("no base backup");
});
