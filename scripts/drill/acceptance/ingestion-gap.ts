/** The longest time without an order book from the worker. */
import type { MarketData } from "../../data/backfill/market-data";

/** Milliseconds, between `since` and now. */
export async function longestIngestionGap(
  data: Pick<MarketData, "now" | "times">,
  pairs: readonly string[],
  since: number,
): Promise<number> {
  // Read first: the time that a slow query takes is no gap.
  const now = await data.now();
  const rows = await Promise.all(pairs.map((pair) => data.times("orderbook", pair, since)));
  const times = [since, ...rows.flat(), now].sort((a, b) => a - b);
  return times.slice(1).reduce((longest, time, index) => Math.max(longest, time - times[index]), 0);
}
