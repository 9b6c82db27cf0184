/** Tests the disk forecast on simulated histories of a 100 GiB disk with a reserve of 6 GiB. */
import { updatePeakDiskUsage, assessDiskTrends, isDiskFullSoon, type DiskTrend } from "../../runtime/shared/disk-trend";
import { DAY, GIB, simulateDisk, START } from "./support/disk-history";

const limits = { node: "a", reserveBytes: 6 * GIB, minFreeBytes: 2 * GIB };
const assess = (data: string | undefined, days: number): DiskTrend =>
  assessDiskTrends({ data }, { data: limits, backup: limits }, START + days * DAY)[0];
const forecast = (days: number, used: (day: number) => number, total?: number): DiskTrend =>
  assess(simulateDisk("a", days, used, total), days);
/** A stream that grows all day, and a temporary copy in the last hour, when the use peaks at 30 GiB. */
const sawtooth = (day: number): number => (day % 1 > 0.95 ? 30 : 10 * (day % 1));
const growing = (day: number): number => 20 + Math.floor(day) + sawtooth(day);
const QUARTER_DAYS = Array.from({ length: 100 }, (_, index) => 6 + index / 4);

test("forecasts the day on which a disk's daily peak usage reaches its reserved free space, whatever the time of day of the forecast", () => {
  expect(growing(44.99)).toBe(94);
  for (const day of QUARTER_DAYS) expect(forecast(day, growing).daysUntilFull).toBe(45 - Math.floor(day));
  expect([30, 31].map((day) => isDiskFullSoon(forecast(day, growing)))).toEqual([false, true]);
});

test.each<[string, (day: number) => number]>([
  ["the daily sawtooth", () => 0],
  ["an import that spans two days", (day) => (day >= 3 ? 40 : day >= 2 ? 20 : 0)],
  ["a weekly rehearsal", (day) => (Math.floor(day) % 7 === 3 ? 40 : 0)],
])("the disk forecast does not treat %s as lasting growth", (_, extra) => {
  const states = QUARTER_DAYS.map((days) => forecast(days, (day) => 20 + sawtooth(day) + extra(day)).state);
  expect(new Set(states)).toEqual(new Set(["steady"]));
});

test("a one-time cleanup does not lower the estimated disk growth rate, and the estimate adapts to a new rate within six days", () => {
  expect(forecast(20, (day) => growing(day) - (day >= 17 ? 30 : 0)).growthBytesPerDay).toBe(GIB);
  expect(forecast(16, (day) => 3 * Math.max(0, Math.floor(day) - 9)).growthBytesPerDay).toBe(3 * GIB);
});

test("a disk whose daily peak usage reaches its reserved free space counts as full even without growth, until it is enlarged", () => {
  const used = (day: number): number => 65 + sawtooth(day);
  expect(forecast(8, used)).toMatchObject({ state: "full", daysUntilFull: 0, freeBytes: 35 * GIB });
  expect(forecast(8, used, 200).state).toBe("steady");
});

test.each([15, 20, 30].flatMap((rate) => [0, 10, 10.5].map((from) => [rate, from])))(
  "a half-full disk that grows by %i GiB a day from day %d is reported as nearly full throughout the last day before it fills",
  (rate, from) => {
    const full = from + 44 / rate;
    for (let day = full - 1; day < full; day += 1 / 24)
      expect(isDiskFullSoon(forecast(day, (at) => 50 + rate * Math.max(0, at - from)))).toBe(true);
  },
);

test("a disk that grows in one 15 GiB step per day is reported as nearly full a day before it fills", () => {
  const used = (day: number): number => 50 + 15 * Math.max(0, Math.floor(day - 9.5));
  expect([11, 11.5, 12.25].map((day) => isDiskFullSoon(forecast(day, used)))).toEqual([false, true, true]);
});

test("a fast-growing disk with too little history gets no forecast, but an almost full one is reported as full at once", () => {
  const busy = forecast(3, (day) => 5 + 16 * day);
  expect([busy.state, isDiskFullSoon(busy)]).toEqual(["not-enough-history", false]);
  expect(forecast(0, () => 99).state).toBe("full");
});

test.each([
  ["missing", undefined],
  ["invalid", '{"node":"a","totalBytes":1,"freeBytes":1,"peaks":[null]}'],
  ["stale", simulateDisk("a", 9.75, growing)],
  ["from the future", simulateDisk("a", 10.25, growing)],
  ["from the former data node", simulateDisk("b", 10, growing)],
])("a disk usage measurement that is %s gives no forecast", (_, item) => {
  expect(assess(item, 10)).toEqual({ disk: "data", node: "a", state: "unmeasured", text: expect.any(String) });
});

test("the disk usage history keeps ten daily peaks, and is not wiped by a clock that jumps forward and back", () => {
  const { peaks } = JSON.parse(simulateDisk("a", 40, growing));
  expect(peaks).toHaveLength(10);
  expect(updatePeakDiskUsage(updatePeakDiskUsage(peaks, 1, START + 400 * DAY, DAY), 1, START + 40 * DAY, DAY)).toEqual(
    peaks.slice(1),
  );
});
