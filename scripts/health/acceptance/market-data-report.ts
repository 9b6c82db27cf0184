/** Evaluates the worker's market data report, to verify a release or the cutover to Nomad. Performs no I/O. */
import { pluralize } from "../../command/format";
import { failedOutcome, inconclusiveOutcome, passedOutcome, type CheckOutcome } from "../../command/outcome";
import { listExchangeFaults, type MarketDataReportOrError } from "../../data/backfill/worker-report";
import { EXCHANGE_OUTAGE_FIX } from "./exchange-faults";
import { formatTruncatedList } from "./result";

export const WORKER_LOG_HINT = "gvfx logs gvfx-worker --since 15m";
export const CANDLE_FEED_PAUSED_FIX = "resume the candle feed in the app";

/** Returns a failed check listing the functions that the worker's preload script needs but the app does not export. */
export function buildMissingAppExportsOutcome(missing: readonly string[]): CheckOutcome {
  return failedOutcome(
    `the app lacks ${missing.join(", ")}, which the worker's preload script needs`,
    "restore the export in the app, or update runtime/app-preload/app-functions.ts",
  );
}

/**
 * Evaluates the worker's comparison of its stored market data with the exchange's. Passes only if the comparison has
 * not expired at `now`, and found no difference.
 */
export function checkMarketDataMatchesExchange(report: MarketDataReportOrError, now: number): CheckOutcome {
  if (report === undefined) return inconclusiveOutcome("no worker runs on Nomad", "gvfx lease status");
  if (report instanceof Error)
    return inconclusiveOutcome(`the worker's report cannot be read: ${report.message}`, WORKER_LOG_HINT);
  const { comparison, comparisonError, isPaused, isRepairOff } = report;
  const current = comparison && comparison.validUntil >= now ? comparison : undefined;
  if (current && current.differing.length > 0)
    // With `marketDataRepair` off, rows that differ from the exchange's may have been written by an earlier worker, so
    // the check is inconclusive instead of failed.
    return (isRepairOff ? inconclusiveOutcome : failedOutcome)(
      `the worker's rows differ from the exchange's in ${formatTruncatedList(current.differing)}` +
        (current.example ? ` (${current.example})` : ""),
      "see docs/reference/app-faults.md, and check that neither marketDataCorrections nor marketDataRepair is false",
    );
  if (isPaused)
    return inconclusiveOutcome(
      "the candle feed is paused, so the worker does not compare its market data with the exchange's",
      CANDLE_FEED_PAUSED_FIX,
    );
  if (current) return passedOutcome(`${pluralize(current.rows, "row")} equal the exchange's`);
  if (comparisonError !== undefined)
    return inconclusiveOutcome(
      `the worker could not compare its market data with the exchange's: ${comparisonError}`,
      listExchangeFaults(report).some(({ kind }) => kind !== "request") ? EXCHANGE_OUTAGE_FIX : WORKER_LOG_HINT,
    );
  return inconclusiveOutcome(
    comparison
      ? `the worker's last comparison, at ${new Date(comparison.at).toISOString()}, is out of date`
      : "the worker has not finished its first comparison",
    WORKER_LOG_HINT,
  );
}
