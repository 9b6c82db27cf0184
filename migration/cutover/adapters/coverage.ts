/**
 * Converts a market data coverage report to the outcomes of two cutover gates. Legacy's worker never refreshes funding
 * rates or fills a single missing candle, so those are checked after the handover to Nomad's worker, and everything
 * else before it.
 */
import { FEED_DEFINITIONS } from "../../../contracts/markets";
import { failedOutcome, inconclusiveOutcome, passedOutcome, type CheckOutcome } from "../../../scripts/command/outcome";
import { worstVerdict } from "../../../scripts/command/verdict";
import { computeCoverageWindow, type CoverageSettings } from "../../../scripts/data/backfill/assess";
import type { MarketDataReader } from "../../../scripts/data/backfill/market-data";
import type { CoverageReport, PairFeedCoverage } from "../../../scripts/data/backfill/report";
import { hasNoLeadingCandleGap } from "../../../scripts/data/backfill/series";
import { describeExchangeCandleGaps } from "../../../scripts/data/backfill/format-coverage";
import { formatTruncatedList } from "../../../scripts/health/acceptance/result";
import type { CandleAndFundingCoverage } from "../clients";

interface CoverageCommands {
  readonly coverage: string;
  readonly backfill: string;
}

/**
 * Checks market data coverage before the worker moves to Nomad: the feeds that cannot be backfilled from the exchange
 * must pass, and the candles must reach back as far as `coverage.history`.
 */
export async function checkPreHandoverMarketDataCoverage(
  report: CoverageReport,
  data: Pick<MarketDataReader, "edges">,
  settings: CoverageSettings,
  commands: CoverageCommands,
): Promise<CheckOutcome> {
  const cells: PairFeedCoverage[] = [];
  let deferred = 0;
  for (const cell of report.cells) {
    if (cell.verdict !== "fail" || !FEED_DEFINITIONS[cell.feed].past) {
      cells.push(cell);
      continue;
    }
    const reasons: string[] = [];
    for (const { interval, rows, missing } of cell.series) {
      if (interval === undefined || missing === 0) continue;
      const { from } = computeCoverageWindow("candles", settings, Date.parse(report.at), interval);
      if (rows === 0 || !hasNoLeadingCandleGap(interval, (await data.edges(cell.pair, interval)).oldest, from))
        reasons.push(`${interval}: the candles do not span coverage.history`);
    }
    if (reasons.length === 0) deferred += 1;
    cells.push({ ...cell, reasons, verdict: reasons.length > 0 ? "fail" : "pass" });
  }
  const rest = deferred > 0 ? `; Nomad's worker must fill gaps in ${deferred} of them after the handover` : "";
  return judgeCells(cells, `${cells.length} pairs and feeds${rest}`, commands);
}

/**
 * Checks that no candle or funding rate is missing. Skips the feeds that cannot be backfilled, in which the worker
 * handover itself may leave a gap.
 */
export function checkCandleAndFundingCoverage(
  report: CoverageReport,
  commands: CoverageCommands,
): CandleAndFundingCoverage {
  const cells = report.cells.filter(({ feed }) => FEED_DEFINITIONS[feed].past);
  const holes = describeExchangeCandleGaps(report);
  const except = holes.length > 0 ? `, except the exchange's own holes: ${formatTruncatedList(holes)}` : "";
  return {
    outcome: judgeCells(cells, `${report.pairs.length} pairs, every candle and funding rate${except}`, commands),
    missingRows: cells.flatMap(({ series }) => series).reduce((sum, one) => sum + (one.missing ?? one.gapCount), 0),
  };
}

function judgeCells(
  cells: readonly PairFeedCoverage[],
  passed: string,
  { coverage: again, backfill }: CoverageCommands,
): CheckOutcome {
  const verdict = worstVerdict(cells.map((cell) => cell.verdict));
  if (verdict === "pass") return passedOutcome(passed);
  const bad = cells.filter((cell) => cell.verdict === verdict);
  const detail = formatTruncatedList(bad.map(({ pair, feed, reasons }) => `${pair} ${feed}: ${reasons.join(", ")}`));
  return verdict === "fail"
    ? failedOutcome(
        `${bad.length} of ${cells.length} pair and feed combinations lack data: ${detail}`,
        `if older data is missing: ${backfill}; full report and advice: ${again}`,
      )
    : inconclusiveOutcome(
        `${bad.length} of ${cells.length} pair and feed combinations are inconclusive: ${detail}`,
        `full report: ${again}`,
      );
}
