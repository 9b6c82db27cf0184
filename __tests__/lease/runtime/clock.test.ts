import fs, { readFileSync } from "node:fs";
import { createSuspendAwareClock, createEstimatedUptimeClock } from "../../../runtime/worker-lease/clock";
import { replace } from "../../support/replace-export";

/**
 * Returns a suspend-aware clock on fake sources that the test advances. The fake boot clock has a resolution of 10 ms.
 */
function machine(boot = true) {
  let monotonic = 5_000;
  let suspended = 70_000;
  const clock = createSuspendAwareClock({
    monotonic: () => monotonic,
    boot: () => (boot ? Math.floor((monotonic + suspended) / 10) * 10 : undefined),
  });
  return { clock, passes: (ms: number) => (monotonic += ms), sleeps: (ms: number) => (suspended += ms) };
}

test("the lease clock starts at 0, and advances by the same amount as the monotonic clock", () => {
  const { clock, passes } = machine();
  expect(clock()).toBe(0);
  passes(1_234.5);
  expect(clock()).toBeCloseTo(1_234.5);
});

test("the lease clock includes time that the machine spent suspended, during which the monotonic clock stops", () => {
  const { clock, passes, sleeps } = machine();
  passes(1_000);
  clock();
  sleeps(60_000);
  expect(clock()).toBeGreaterThanOrEqual(61_000 - 10);
  expect(clock()).toBeLessThanOrEqual(61_010);
});

test("the lease clock does not accumulate rounding errors from the 10 ms resolution of the uptime, however often it is read", () => {
  const { clock, passes } = machine();
  for (let i = 0; i < 100_000; i += 1) {
    passes(1);
    clock();
  }
  expect(clock()).toBeGreaterThanOrEqual(100_000);
  expect(clock()).toBeLessThanOrEqual(100_010);
});

test("the lease clock never runs backwards, even across many short suspends", () => {
  const { clock, passes, sleeps } = machine();
  let before = clock();
  for (let i = 0; i < 2_000; i += 1) {
    passes(0.7);
    if (i % 100 === 0) sleeps(3);
    const now = clock();
    expect(now).toBeGreaterThanOrEqual(before);
    before = now;
  }
});

test("uses only the monotonic clock if the time since boot is unavailable", () => {
  const { clock, passes } = machine(false);
  passes(500);
  expect(clock()).toBe(500);
});

test("without /proc, a forward jump of the wall clock counts as a suspend, even after the clock was set back", () => {
  let [monotonic, wall] = [5_000, 1_700_000_000_000];
  const clock = createSuspendAwareClock({
    monotonic: () => monotonic,
    boot: createEstimatedUptimeClock({ monotonic: () => monotonic, wall: () => wall }),
  });
  const after = (awake: number, leap: number): number => {
    monotonic += awake;
    wall += awake + leap;
    return clock();
  };
  expect([after(100, 1), after(100, -3_600_000), after(100, 30_000)]).toEqual([100, 200, 30_300]);
});

const linux = process.platform === "linux";
(linux ? test : test.skip)(
  `on this machine it keeps pace with the time since boot${linux ? "" : " (not run: no /proc/uptime)"}`,
  async () => {
    const uptime = () => Number(readFileSync("/proc/uptime", "utf8").split(" ")[0]) * 1000;
    const clock = createSuspendAwareClock();
    const [startedAt, start] = [uptime(), clock()];
    await new Promise((resolve) => setTimeout(resolve, 300));
    const wall = Date.now;
    Date.now = () => wall() + 3_600_000;
    const passed = clock() - start;
    Date.now = wall;
    expect(Math.abs(passed - (uptime() - startedAt))).toBeLessThan(25);
  },
);

test("the lease clock tolerates a missing uptime reading, and does not go back when the monotonic clock or the uptime does", () => {
  let [monotonic, boot]: [number, number | undefined] = [0, 1_000];
  const clock = createSuspendAwareClock({ monotonic: () => monotonic, boot: () => boot });
  const read = (...sources: [number, number | undefined]) => (([monotonic, boot] = sources), clock());
  expect([read(100, undefined), read(90, 1_090), read(200, 6_200), read(300, 1_300)]).toEqual([100, 100, 5_200, 5_300]);
  boot = undefined;
  const unbooted = createSuspendAwareClock({ monotonic: () => monotonic, boot: () => boot });
  [monotonic, boot] = [400, 9_000];
  expect(unbooted()).toBe(100);
});

test("a forward jump of the wall clock counts as a suspend only if it exceeds 50 ms", () => {
  let wall = 7_000;
  const clock = createEstimatedUptimeClock({ monotonic: () => 100, wall: () => wall });
  expect([50, 51].map((jump) => ((wall += jump), clock()))).toEqual([100, 151]);
});

test.each([
  ["linux", "70.25 9.00\n", 60_000],
  ["linux", "unreadable", 0],
  ["darwin", "70.25 9.00\n", 5_000],
])(
  "on %s, when /proc/uptime changes from 10.25 s to %j and the wall clock jumps 5 s, the lease clock advances %d ms",
  (platform, uptime, passed) => {
    let [text, wall] = ["10.25 1.00\n", 0];
    const { openSync, readSync, closeSync } = fs;
    const descriptor = 9_999;
    replace(process, "platform", platform);
    replace(performance, "now", () => 0);
    replace(Date, "now", () => wall);
    replace(fs, "openSync", (path: string, flags: string) =>
      path === "/proc/uptime" ? descriptor : openSync(path, flags),
    );
    replace(fs, "closeSync", (fd: number) => fd === descriptor || closeSync(fd));
    replace(fs, "readSync", (fd: number, into: Buffer, ...rest: [number, number, number]) =>
      fd === descriptor ? into.write(text.slice(rest[2]), rest[0]) : readSync(fd, into, ...rest),
    );
    const clock = createSuspendAwareClock();
    [text, wall] = [uptime, 5_000];
    expect(clock()).toBe(passed);
  },
);
