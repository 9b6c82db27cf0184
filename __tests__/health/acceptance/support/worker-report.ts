/** A double of the worker's market data report. */
import type { MarketDataReport } from "../../../../contracts/market-data-report";

/** Returns the report of a worker that started a minute before `now`, and has just compared its rows. */
export const reportAt = (now: number, differing: readonly string[] = []): MarketDataReport => ({
  startedAt: now - 60_000,
  missing: [],
  isPaused: false,
  comparison: {
    at: now,
    validUntil: now + 600_000,
    rows: 40,
    differing,
    ...(differing.length > 0 && { example: "close 101, and 100 at the exchange" }),
  },
});
