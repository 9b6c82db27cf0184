/** Converts a market data coverage report to a gate outcome. Performs no I/O. */
import { formatTruncatedList } from "../../../health/acceptance/result";
import { fail, inconclusive, pass, type CheckOutcome } from "../../../command/outcome";
import type { CoverageReport } from "../../../data/backfill/report";

export function judgeMarketDataCoverage(
  { verdict, cells, pairs }: CoverageReport,
  { coverage: again, backfill }: { readonly coverage: string; readonly backfill: string },
): CheckOutcome {
  if (verdict === "pass") return pass(`${pairs.length} pairs, every feed`);
  const bad = cells.filter((cell) => cell.verdict === verdict);
  const detail = formatTruncatedList(bad.map(({ pair, feed, reasons }) => `${pair} ${feed}: ${reasons.join(", ")}`));
  return verdict === "fail"
    ? fail(
        `${bad.length} of ${cells.length} pairs and feeds lack data: ${detail}`,
        `backfill the feeds that have history: ${backfill}; full report: ${again}`,
      )
    : inconclusive(
        `${bad.length} of ${cells.length} pairs and feeds are inconclusive: ${detail}`,
        `full report: ${again}`,
      );
}
