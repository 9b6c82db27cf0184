/** Pure functions that find gaps in row timestamps, given in epoch milliseconds. */
import { DAY_MS, intervalMs } from "../../../contracts/candle-interval";
import type { CandleSpan } from "../../../contracts/market-data-report";
import type { CoverageGap, SeriesCoverage } from "./report";

/** Maximum number of gaps listed per series, to keep the report readable. */
export const MAX_LISTED_GAPS = 20;

export interface CoverageTimeWindow {
  /** Start of the window, in epoch milliseconds. */
  readonly from: number;
  readonly now: number;
}

const toIsoTime = (ms: number): string => new Date(ms).toISOString();
/** Sorts timestamps in ascending order and removes duplicates. */
const sortUnique = (times: readonly number[]): number[] => [...new Set(times)].sort((a, b) => a - b);

/** Returns the open time of the candle `count` candles after the one that opens at `open`. */
export function shiftCandleOpenTime(interval: string, open: number, count: number): number {
  if (!interval.endsWith("M")) return open + count * intervalMs(interval);
  // A monthly candle may open at midnight in another time zone, so preserve its offset from the start of the UTC month.
  const month = new Date(open + 2 * DAY_MS);
  const startOf = (later: number): number => Date.UTC(month.getUTCFullYear(), month.getUTCMonth() + later);
  return open + startOf(count * Number.parseInt(interval, 10)) - startOf(0);
}

/**
 * Returns whether a series whose oldest candle opens at `oldest` has no candles missing between `from` and that one.
 */
export const hasNoLeadingCandleGap = (interval: string, oldest: number | undefined, from: number): boolean =>
  oldest !== undefined && shiftCandleOpenTime(interval, oldest, -1) < from;

/**
 * Finds the candles that are missing from the window, given their open times. The newest closed candle may be up to
 * `lateMs` late, and the currently open candle may be absent.
 * @param holes spans of this series in which the exchange has no candle either
 */
export function analyzeCandleSeries(
  interval: string,
  opens: readonly number[],
  { from, now }: CoverageTimeWindow,
  lateMs: number,
  holes: readonly Pick<CandleSpan, "from" | "to">[] = [],
): SeriesCoverage & { readonly missing: number } {
  const step = intervalMs(interval);
  const times = sortUnique(opens.filter((open) => open >= from));
  const [gaps, excused]: CoverageGap[][] = [[], []];
  let [gapCount, missing, longest] = [0, 0, 0];
  const recordGap = (a: number, b: number, absent: readonly number[]): void => {
    longest = Math.max(longest, b - a);
    if (absent.length === 0) return;
    const gap = { from: toIsoTime(a), to: toIsoTime(b) };
    const count = absent.filter((open) => !holes.some((hole) => hole.from <= open && open < hole.to)).length;
    if (count < absent.length) excused.push({ ...gap, missing: absent.length - count });
    if (count === 0) return;
    gapCount += 1;
    missing += count;
    if (gaps.length < MAX_LISTED_GAPS) gaps.push({ ...gap, missing: count });
  };
  /** Lists the open times of later (direction 1) or earlier (direction -1) candles, while `isExpected` holds. */
  const listOpens = (open: number, direction: 1 | -1, isExpected: (open: number) => boolean): number[] => {
    const found: number[] = [];
    for (let at = open; isExpected((at = shiftCandleOpenTime(interval, at, direction)));) found.push(at);
    return found;
  };
  const isClosed = (open: number): boolean => shiftCandleOpenTime(interval, open, 1) <= now;
  for (const [index, open] of times.entries()) {
    // The candle that was open at the window's start began before the window, so it is not expected.
    const absent =
      index === 0
        ? listOpens(open, -1, (at) => at >= from)
        : listOpens(times[index - 1], 1, (at) => at <= open - step / 2);
    recordGap(index === 0 ? from : times[index - 1], open, absent);
  }
  const last = times.at(-1);
  // With no stored candle to align to, count the missing candles in whole intervals from the window's start.
  if (last === undefined)
    recordGap(
      from,
      now,
      listOpens(from, 1, (at) => at <= now),
    );
  else
    recordGap(
      last,
      Math.max(now, last),
      now - shiftCandleOpenTime(interval, last, 1) > lateMs ? listOpens(last, 1, isClosed) : [],
    );
  return {
    interval,
    rows: times.length,
    oldest: times.length > 0 ? toIsoTime(times[0]) : undefined,
    newest: last === undefined ? undefined : toIsoTime(last),
    gaps,
    gapCount,
    missing,
    ...(excused.length > 0 && { holes: excused }),
    longestSilenceMs: longest,
  };
}

/** Finds every period longer than `maxSilenceMs` without a row, for a feed that has no fixed interval. */
export function analyzeTimeSeries(
  times: readonly number[],
  { from, now }: CoverageTimeWindow,
  maxSilenceMs: number,
): SeriesCoverage {
  const inWindow = times.filter((time) => time >= from);
  const moments = sortUnique(inWindow);
  const gaps: CoverageGap[] = [];
  let [gapCount, longest] = [0, 0];
  for (const [index, end] of [...moments, Math.max(now, moments.at(-1) ?? now)].entries()) {
    const begin = index === 0 ? from : moments[index - 1];
    longest = Math.max(longest, end - begin);
    if (end - begin <= maxSilenceMs) continue;
    gapCount += 1;
    if (gaps.length < MAX_LISTED_GAPS) gaps.push({ from: toIsoTime(begin), to: toIsoTime(end) });
  }
  return {
    rows: inWindow.length,
    oldest: moments.length > 0 ? toIsoTime(moments[0]) : undefined,
    newest: moments.length > 0 ? toIsoTime(moments.at(-1)!) : undefined,
    gaps,
    gapCount,
    longestSilenceMs: longest,
  };
}
