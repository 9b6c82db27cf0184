import fc from "../../support/properties";
import { intervalMs } from "../../../contracts/candle-interval";
import { analyzeCandleSeries, MAX_LISTED_GAPS, analyzeTimeSeries } from "../../../scripts/data/backfill/series";

const MINUTE = 60_000;
/** 2026-01-01T00:00:00Z: a whole minute, hour and day. */
const BEGIN = Date.parse("2026-01-01T00:00:00Z");

/** Returns the opening times of `count` candles from BEGIN, omitting the indexes in `without`. */
function opens(count: number, without: readonly number[] = [], step = MINUTE): number[] {
  return Array.from({ length: count }, (_, i) => BEGIN + i * step).filter((_, i) => !without.includes(i));
}

describe("gap detection in a candle series", () => {
  const window = { from: BEGIN, now: BEGIN + 120 * MINUTE + 30_000 };
  const check = (times: readonly number[], lateMs = 2 * MINUTE) => analyzeCandleSeries("1m", times, window, lateMs);

  test("a complete window has no gap, and its bounds are reported", () => {
    expect(check(opens(121))).toMatchObject({
      interval: "1m",
      rows: 121,
      missing: 0,
      gapCount: 0,
      gaps: [],
      oldest: "2026-01-01T00:00:00.000Z",
      newest: "2026-01-01T02:00:00.000Z",
    });
  });

  test("each candle removed from the middle counts as missing once, and the gaps give its position", () => {
    fc.assert(
      fc.property(fc.uniqueArray(fc.integer({ min: 1, max: 119 }), { maxLength: 60 }), (taken) => {
        const series = check(opens(121, taken));
        expect(series.missing).toBe(taken.length);
        const runs = [...taken]
          .sort((a, b) => a - b)
          .filter((index, at, all) => at === 0 || all[at - 1] !== index - 1).length;
        expect(series.gapCount).toBe(runs);
        expect(series.gaps).toHaveLength(Math.min(runs, MAX_LISTED_GAPS));
        if (taken.length > 0) {
          const first = Math.min(...taken);
          expect(series.gaps[0].from).toBe(new Date(BEGIN + (first - 1) * MINUTE).toISOString());
        }
      }),
    );
  });

  test("row order and duplicate rows do not affect the result", () => {
    fc.assert(
      fc.property(fc.shuffledSubarray(opens(121)), fc.integer({ min: 0, max: 20 }), (subset, twice) => {
        const doubled = [...subset, ...subset.slice(0, twice)];
        expect(check(doubled)).toEqual(check([...subset].sort((a, b) => a - b)));
      }),
    );
  });

  test("candles absent at the start of the checked time window count as missing, and candles before the window are ignored", () => {
    expect(check(opens(121, [0, 1, 2]))).toMatchObject({
      missing: 3,
      gapCount: 1,
      gaps: [{ from: "2026-01-01T00:00:00.000Z", to: "2026-01-01T00:03:00.000Z", missing: 3 }],
    });
    expect(analyzeCandleSeries("1m", opens(121), { ...window, from: BEGIN + 30_000 }, 2 * MINUTE)).toMatchObject({
      rows: 120,
      missing: 0,
    });
  });

  test("the newest closed candle may be late by the allowed delay, but no more", () => {
    // The 02:00 candle is open. The 01:59 candle closed 30 s ago, 01:58 closed 90 s ago, and 01:57 closed 150 s ago.
    expect(check(opens(120)).missing).toBe(0);
    expect(check(opens(119)).missing).toBe(0);
    expect(check(opens(118))).toMatchObject({
      missing: 2,
      gaps: [{ from: "2026-01-01T01:57:00.000Z", to: "2026-01-01T02:00:30.000Z" }],
    });
  });

  test("with no stored candles, every closed candle in the checked time window counts as missing", () => {
    expect(check([])).toMatchObject({ rows: 0, missing: 120, gapCount: 1, oldest: undefined, newest: undefined });
  });

  test("consecutive months have no gap, and a skipped month is a gap", () => {
    const months = ["2025-11", "2025-12", "2026-01", "2026-02", "2026-03"].map((month) =>
      Date.parse(`${month}-01T00:00:00Z`),
    );
    const year = { from: Date.parse("2025-10-25T00:00:00Z"), now: Date.parse("2026-03-20T00:00:00Z") };
    expect(analyzeCandleSeries("1M", months, year, MINUTE).missing).toBe(0);
    expect(analyzeCandleSeries("1M", months.toSpliced(3, 1), year, MINUTE)).toMatchObject({
      missing: 1,
      gaps: [{ from: "2026-01-01T00:00:00.000Z", to: "2026-03-01T00:00:00.000Z" }],
    });
  });

  test.each([0, -8])(
    "monthly candles that open at a UTC offset of %i h produce no false gap when checked at any hour of a leap year",
    (hours) => {
      const months = Array.from({ length: 18 }, (_, at) => Date.UTC(2027, 9 + at) + hours * 60 * MINUTE);
      const wrong: string[] = [];
      for (let now = Date.UTC(2028, 0); now < Date.UTC(2029, 0); now += 60 * MINUTE) {
        const stored = months.filter((open) => open <= now);
        const count = (times: number[]) =>
          analyzeCandleSeries("1M", times, { from: now - 4 * intervalMs("1M"), now }, MINUTE).missing;
        // The open candle may be absent, and the newest closed one may not.
        const counts = [count(stored), count(stored.slice(0, -1)), count(stored.slice(0, -2))];
        if (counts.join() !== "0,0,1") wrong.push(`${new Date(now).toISOString()}: ${counts.join()}`);
      }
      expect(wrong).toEqual([]);
    },
  );

  test("candles in a gap of the exchange's own data do not count as missing, also at the window's start; adjacent ones do", () => {
    const span = (from: number, to: number) => ({ from: BEGIN + from * MINUTE, to: BEGIN + to * MINUTE });
    expect(
      analyzeCandleSeries("1m", opens(121, [0, 1, 50, 51, 52]), window, MINUTE, [span(-9, 2), span(50, 52)]),
    ).toMatchObject({
      missing: 1,
      gapCount: 1,
      gaps: [{ from: "2026-01-01T00:49:00.000Z", missing: 1 }],
      holes: [{ missing: 2 }, { from: "2026-01-01T00:49:00.000Z", missing: 2 }],
    });
    expect(check(opens(121, [50]))).not.toHaveProperty("holes");
  });

  test("weekly and three-day candles need not be aligned with the Unix epoch", () => {
    for (const [interval, step] of [
      ["1w", intervalMs("1w")],
      ["3d", intervalMs("3d")],
    ] as const) {
      const begin = BEGIN + 17 * 3_600_000;
      const times = Array.from({ length: 8 }, (_, i) => begin + i * step);
      expect(analyzeCandleSeries(interval, times, { from: begin, now: begin + 8 * step }, MINUTE).missing).toBe(0);
      expect(
        analyzeCandleSeries(interval, times.toSpliced(4, 1), { from: begin, now: begin + 8 * step }, MINUTE).missing,
      ).toBe(1);
    }
  });

  test("an invalid interval is refused", () => {
    for (const text of ["", "m", "0m", "1x", "1.5m", "100m"]) expect(() => intervalMs(text)).toThrow(RangeError);
  });
});

describe("feeds without a fixed interval", () => {
  test("the longest time without data is the largest gap between consecutive rows, or between a row and an end of the window", () => {
    fc.assert(
      fc.property(
        fc.array(fc.integer({ min: 0, max: 3_600_000 }), { maxLength: 50 }),
        fc.integer({ min: 1, max: 600_000 }),
        (offsets, allowed) => {
          const window = { from: BEGIN, now: BEGIN + 3_600_000 };
          const series = analyzeTimeSeries(
            offsets.map((offset) => BEGIN + offset),
            window,
            allowed,
          );
          const ends = [0, ...[...offsets].sort((a, b) => a - b), 3_600_000];
          const distances = ends.slice(1).map((end, i) => end - ends[i]);
          expect(series.rows).toBe(offsets.length);
          expect(series.longestSilenceMs).toBe(Math.max(...distances));
          expect(series.gapCount).toBe(distances.filter((distance) => distance > allowed).length);
        },
      ),
    );
  });

  test("rows before the window are ignored", () => {
    expect(analyzeTimeSeries([BEGIN - 1, BEGIN + 5], { from: BEGIN, now: BEGIN + 10 }, 100)).toMatchObject({
      rows: 1,
      gapCount: 0,
    });
  });
});
