/** Measures the longest time in which the worker wrote no order book row. */
import type { MarketDataReader } from "../../data/backfill/market-data";

/** How far before the measured period to look for the last order book row, at which a gap may have begun. */
const LOOK_BACK_MS = 10_000;

export interface IngestionGap {
  readonly totalMs: number;
  /** The longest gap without the time from the start of the app's process to its first row. */
  readonly platformMs: number;
  /** When that gap began, in epoch milliseconds. */
  readonly platformFrom: number;
}

/**
 * Returns the longest time without an order book row between `since` and now, in milliseconds. A gap that began before
 * `since` counts in full, because a stopped worker also loses the rows that it had not yet written.
 * @param appStartedAt when a replacement worker started the app
 * @returns undefined if no row was written after `since`
 */
export async function longestIngestionGap(
  data: Pick<MarketDataReader, "now" | "times">,
  pairs: readonly string[],
  since: number,
  appStartedAt = Infinity,
): Promise<IngestionGap | undefined> {
  // Read the current time before the rows, so that a slow query does not count as an ingestion gap.
  const now = await data.now();
  const rows = await Promise.all(pairs.map((pair) => data.times("orderbook", pair, since - LOOK_BACK_MS)));
  const written = rows.flat();
  if (!written.some((time) => time > since)) return undefined;
  const earlier = written.filter((time) => time <= since);
  const start = earlier.length > 0 ? Math.max(...earlier) : since;
  const times = [start, ...written.filter((time) => time > since), now].sort((a, b) => a - b);
  // Infinite while the app has written no row, so that a start that never ends counts in full.
  const firstRow = written.reduce((first, time) => (time > appStartedAt ? Math.min(first, time) : first), Infinity);
  const findLongest = (end: (time: number) => number): { readonly from: number; readonly ms: number } =>
    times
      .slice(1)
      .map((time, index) => ({ from: times[index], ms: Math.round(end(time) - times[index]) }))
      .reduce((longest, gap) => (gap.ms > longest.ms ? gap : longest), { from: start, ms: 0 });
  const platform = findLongest((time) => (time === firstRow ? appStartedAt : time));
  return { totalMs: findLongest((time) => time).ms, platformMs: platform.ms, platformFrom: platform.from };
}
