/** Formats the coverage report for the terminal. */
import type { Environment } from "../../../environments/schema";
import { FEED_NAMES, FEED_DEFINITIONS } from "../../../contracts/markets";
import { formatColumns, formatDuration, pluralize } from "../../command/format";
import { type PairFeedCoverage, type CoverageReport, type CoverageVerdict } from "./report";
import { findExchangeFault, listExchangeFaults, type MarketDataReportOrError } from "./worker-report";

const VERDICT_LABELS: Readonly<Record<CoverageVerdict, string>> = {
  pass: "pass",
  fail: "FAIL",
  inconclusive: "unknown",
};

/**
 * Describes the market data store for messages.
 * @param address Convex's URL, or a description of another store
 */
export const describeMarketDataStore = (address: string): string =>
  /^https?:/.test(address) ? `Convex at ${address}` : address;

/**
 * Formats the report as a table with one row per pair and feed. Candle intervals are summed; the reasons below the
 * table name their gaps.
 */
export function formatCoverage(report: CoverageReport, settings: Environment["coverage"]): string {
  const { cells, pairs } = report;
  const rows = cells.map((cell) => [cell.pair, cell.feed, VERDICT_LABELS[cell.verdict], ...formatCellStatistics(cell)]);
  const header = ["pair", "feed", "verdict", "rows", "oldest", "newest", "gaps", "longest silence"];
  const notPassed = cells.filter(({ verdict }) => verdict !== "pass");
  const holes = describeExchangeCandleGaps(report);
  const count = (verdict: CoverageVerdict): number => cells.filter((cell) => cell.verdict === verdict).length;
  return [
    `Coverage of ${pluralize(pairs.length, "pair")} in ${FEED_NAMES.length} feeds of "${report.environment}" at ` +
      `${report.at}, by ${report.side}'s ${describeMarketDataStore(report.convex)}`,
    `Counted: candles (${settings.intervals.join(", ")}) and funding rates of the last ` +
      `${formatDuration(settings.history.milliseconds)}, ` +
      `the others of the last ${formatDuration(settings.live.milliseconds)}.`,
    "",
    ...formatColumns([header, ...rows], (column) => header[column] === "rows"),
    "",
    ...notPassed.flatMap((cell) =>
      cell.reasons.map(
        (reason) => `${VERDICT_LABELS[cell.verdict]}  ${cell.pair} ${cell.feed} (${cell.table}): ${reason}`,
      ),
    ),
    ...holes.map((hole) => `hole  ${hole}`),
    ...(notPassed.length + holes.length > 0 ? [""] : []),
    `${count("pass")} of ${cells.length} pass, ${count("fail")} fail, ${count("inconclusive")} inconclusive: ${VERDICT_LABELS[report.verdict]}`,
  ].join("\n");
}

/** Returns one line for each gap in the stored candles that cannot be filled, because the exchange lacks them too. */
export function describeExchangeCandleGaps({ cells }: CoverageReport): string[] {
  return cells.flatMap(({ pair, series }) =>
    series.flatMap(({ interval, holes = [] }) =>
      holes.map(
        ({ from, to, missing = 0 }) =>
          `${pair} ${interval}: the exchange lacks ${pluralize(missing, "candle")} between ${from} and ${to}`,
      ),
    ),
  );
}

/** Returns the advice for missing candles and funding rates, or no lines if none is missing. */
export function formatCoverageGapAdvice({ cells }: CoverageReport, worker: MarketDataReportOrError): string[] {
  const failed = cells.filter(({ verdict }) => verdict === "fail");
  const faults = new Set(failed.flatMap(({ pair }) => findExchangeFault(listExchangeFaults(worker), pair) ?? []));
  const causes = [...faults].map(({ pair = "any pair", message }) => `The worker gets no data for ${pair}: ${message}`);
  if (!failed.some(({ feed }) => FEED_DEFINITIONS[feed].past)) return causes;
  return [
    ...causes,
    ...(worker instanceof Error
      ? [`The worker's report cannot be read, so the exchange's own holes count as missing: ${worker.message}`]
      : []),
    worker === undefined
      ? "Fix: only the worker on Nomad fills missing candles and funding rates, and it is not running. If you have not migrated yet, continue: " +
        "the cutover starts with such gaps, and waits for Nomad's worker to fill them."
      : "Fix: the worker fills missing candles and funding rates, usually within minutes: repeat with --wait 20m.",
    "If the history starts late, run gvfx data backfill. If that reports exhausted, shorten coverage.history.",
  ];
}

function formatCellStatistics({ series }: PairFeedCoverage): string[] {
  if (series.length === 0) return ["-", "-", "-", "-", "-"];
  const sum = (of: (one: PairFeedCoverage["series"][number]) => number): number =>
    series.reduce((total, one) => total + of(one), 0);
  const times = (of: "oldest" | "newest"): string[] => series.flatMap((one) => one[of] ?? []).sort();
  const missing = series.some((one) => one.missing !== undefined) ? sum((one) => one.missing ?? 0) : undefined;
  const gaps = sum((one) => one.gapCount);
  return [
    String(sum(({ rows }) => rows)),
    formatTimestamp(times("oldest")[0]),
    formatTimestamp(times("newest").at(-1)),
    gaps === 0 ? "none" : missing === undefined ? String(gaps) : `${gaps} (${missing} missing)`,
    // For candles, show the longest gap of the shortest candle interval, such as 1m. Longer intervals would mislead:
    // even consecutive 1d candles are a day apart.
    formatDuration(Math.min(...series.map(({ longestSilenceMs }) => longestSilenceMs))),
  ];
}

const formatTimestamp = (time: string | undefined): string =>
  time === undefined ? "-" : `${time.slice(0, 19).replace("T", " ")}Z`;
