/** Pure functions that find gaps in row timestamps, given in epoch milliseconds. */
import { DAY_MS, intervalMs } from "../../../contracts/candle-interval";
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

/**
 * Finds the candles that are missing from the window, given their open times. The newest closed candle may be up to
 * `lateMs` late, and the currently open candle may be absent.
 */
export function analyzeCandleSeries(
  interval: string,
  opens: readonly number[],
  { from, now }: CoverageTimeWindow,
  lateMs: number,
): SeriesCoverage & { readonly missing: number } {
  const step = intervalMs(interval);
  const times = sortUnique(opens.filter((open) => open >= from));
  const gaps: CoverageGap[] = [];
  let [gapCount, missing, longest] = [0, 0, 0];
  const recordGap = (a: number, b: number, count: number): void => {
    longest = Math.max(longest, b - a);
    if (count <= 0) return;
    gapCount += 1;
    missing += count;
    if (gaps.length < MAX_LISTED_GAPS) gaps.push({ from: toIsoTime(a), to: toIsoTime(b), missing: count });
  };
  // Round down when counting the candles missing before the first stored one: the candle that was open at the window's
  // start began before the window, so it is not expected.
  for (const [index, open] of times.entries())
    recordGap(
      index === 0 ? from : times[index - 1],
      open,
      index === 0 ? Math.floor((open - from) / step) : Math.round((open - times[index - 1]) / step) - 1,
    );
  const last = times.at(-1);
  if (last === undefined) recordGap(from, now, Math.floor((now - from) / step));
  else recordGap(last, Math.max(now, last), now - (last + step) > lateMs ? Math.floor((now - last) / step) - 1 : 0);
  return {
    interval,
    rows: times.length,
    oldest: times.length > 0 ? toIsoTime(times[0]) : undefined,
    newest: last === undefined ? undefined : toIsoTime(last),
    gaps,
    gapCount,
    missing,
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

/** Formats a duration with at most two units: "4 d 3 h", "2 min 5 s", "0.4 s". */
export function formatTimeSpan(ms: number): string {
  const units: readonly (readonly [string, number])[] = [
    ["d", DAY_MS],
    ["h", 3_600_000],
    ["min", 60_000],
    ["s", 1_000],
  ];
  const first = units.findIndex(([, length]) => ms >= length);
  if (first === -1) return `${(ms / 1_000).toFixed(1)} s`;
  const [name, length] = units[first];
  const next = units[first + 1];
  const rest = next ? Math.floor((ms % length) / next[1]) : 0;
  return `${Math.floor(ms / length)} ${name}${rest > 0 ? ` ${rest} ${next[0]}` : ""}`;
}
