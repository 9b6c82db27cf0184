/** The longest time without an order book from the worker. */
import type { MarketData } from "../../data/backfill/market-data";

/** How far before `since` to search for the row that starts a gap. */
const LOOK_BACK_MS = 10_000;

/** Milliseconds, between `since` and now. A gap that spans `since` counts in full: a stopped worker loses rows from before it. */
export async function longestIngestionGap(
  data: Pick<MarketData, "now" | "times">,
  pairs: readonly string[],
  since: number,
): Promise<number> {
  // Read first: the time that a slow query takes is no gap.
  const now = await data.now();
  const rows = await Promise.all(pairs.map((pair) => data.times("orderbook", pair, since - LOOK_BACK_MS)));
  const written = rows.flat();
  const earlier = written.filter((time) => time <= since);
  const start = earlier.length > 0 ? Math.max(...earlier) : since;
  const times = [start, ...written.filter((time) => time > since), now].sort((a, b) => a - b);
  return times.slice(1).reduce((longest, time, index) => Math.max(longest, time - times[index]), 0);
}
