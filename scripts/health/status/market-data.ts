/**
 * Evaluates and formats the worker's market data report for `gvfx status`: whether the stored rows match the
 * exchange's, and the progress of repairing historical rows.
 */
import type {
  CandleSpan,
  HistoryRepairProgress,
  MarketDataReport,
  RejectedRows,
} from "../../../contracts/market-data-report";
import { Duration } from "../../../contracts/units";
import { findMarketDataFaults, type MarketDataFaultKind } from "../../../runtime/guardian/market-data-pages";
import { formatDuration, formatTable, pluralize } from "../../command/format";
import { gvfxInvocation } from "../../command/invocation";
import { formatTruncatedList } from "../acceptance/result";
import { type QueryResult, type StatusProblem } from "./report";

/**
 * Time allowed for a newly started worker to finish its first comparison of the stored market data with the exchange's.
 * It is twice as long as a comparison takes when it finds differences.
 */
const FIRST_COMPARISON_WITHIN = Duration.minutes(3);

export interface MarketDataStatus extends MarketDataReport {
  readonly verdict: "equal" | "differs" | "comparing" | "not-checked";
  /** Display text for the result and age of the worker's last comparison of stored market data with the exchange's. */
  readonly text: string;
}

export function deriveMarketDataStatus(report: MarketDataReport, now: Date): MarketDataStatus {
  const { comparison, comparisonError, isPaused, startedAt } = report;
  const judge = (verdict: MarketDataStatus["verdict"], text: string): MarketDataStatus => ({
    ...report,
    verdict,
    text,
  });
  const age = (time: number): string => formatDuration(Math.max(0, +now - time));
  if (isPaused) return judge("not-checked", "the candles are paused in the app");
  if (!comparison && +now - startedAt < FIRST_COMPARISON_WITHIN.milliseconds)
    return judge("comparing", `still comparing: the worker started ${age(startedAt)} ago`);
  if (comparisonError !== undefined) return judge("not-checked", `the comparison failed: ${comparisonError}`);
  if (!comparison) return judge("not-checked", `no comparison in the ${age(startedAt)} since the worker started`);
  const { at, validUntil, rows, differing } = comparison;
  if (+now > validUntil) return judge("not-checked", `the last comparison was ${age(at)} ago, and the next is overdue`);
  const sample = `${pluralize(rows, "row")} compared ${age(at)} ago`;
  return differing.length > 0
    ? judge("differs", `DIFFERS in ${pluralize(differing.length, "series", "series")}; ${sample}`)
    : judge("equal", `equal; ${sample}`);
}

/**
 * Returns the market data problems and unchecked items for `gvfx status`. Rows that are still being repaired are not a
 * problem, and neither are missing rows that the exchange no longer serves.
 */
export function findMarketDataStatusProblems(
  marketData: QueryResult<MarketDataStatus> | undefined,
  environment: string,
): { problems: StatusProblem[]; unchecked: string[] } {
  const explain = (why: string): string[] => [`market data was not compared with the exchange's: ${why}`];
  if (!marketData || "error" in marketData)
    return { problems: [], unchecked: marketData ? explain(marketData.error) : [] };
  const { value } = marketData;
  const keys = listConditionKeys(value);
  return {
    problems: findMarketDataFaults(value, gvfxInvocation(environment)).map(({ condition, what, help }) => ({
      what,
      help,
      pages: keys[condition].map((key) => `market-data:${condition}:${key}`),
    })),
    unchecked: value.verdict === "not-checked" ? explain(value.text) : [],
  };
}

/** Returns the keys that the guardian gives the conditions of each market data page. */
function listConditionKeys({
  comparison,
  missing,
  exchangeFaults = [],
}: MarketDataReport): Record<MarketDataFaultKind, readonly string[]> {
  const series = comparison?.differing.map((name) => name.split(" ")) ?? [];
  return {
    differing: series.map(([pair, interval]) => `${pair}:${interval === "funding" ? interval : "candles"}`),
    missing,
    refused: exchangeFaults.flatMap(({ kind, pair, isIsolated }) => ((kind === "symbol" || isIsolated) && pair) || []),
  };
}

export function formatMarketDataSection(marketData: QueryResult<MarketDataStatus> | undefined): string[] {
  if (!marketData) return [];
  const {
    verdict,
    text,
    repair,
    isRepairOff,
    exchangeFaults = [],
    openGaps = [],
  } = "value" in marketData ? marketData.value : ({} as Partial<MarketDataStatus>);
  const rows = [
    ["against the exchange", text && verdict !== "not-checked" ? text : "not checked"],
    ...exchangeFaults.map(({ pair = "all pairs", message }) => [pair, message]),
    ...(repair || isRepairOff ? [["history repair", repair ? formatRepair(repair) : "off (marketDataRepair)"]] : []),
    ...(repair?.rejected?.length ? [["rejected", formatRejected(repair.rejected)]] : []),
    ...(openGaps.length > 0 ? [["gap events", formatOpenGaps(openGaps)]] : []),
  ];
  return ["", "Market data", ...formatTable(rows)];
}

function formatRepair({ percent, repairedRows, unserved }: HistoryRepairProgress): string {
  const progress = `${Math.floor(percent)} % checked, ${pluralize(repairedRows, "row")} repaired`;
  if (unserved.length === 0) return progress;
  const rows = pluralize(
    unserved.reduce((sum, span) => sum + span.rows, 0),
    "row",
  );
  const until = new Date(Math.max(...unserved.map(({ to }) => to))).toISOString().slice(0, 10);
  return `${progress}; the exchange no longer serves ${rows} of ${unserved.length} series, up to ${until} (see --json)`;
}

function formatRejected(spans: readonly RejectedRows[]): string {
  const rows = pluralize(
    spans.reduce((sum, span) => sum + span.rows, 0),
    "row",
  );
  const [{ pair, interval, from, example }] = spans;
  return (
    `the exchange sent implausible values for ${rows} of ${spans.length} series, which the repair did not store ` +
    `(${pair} ${interval} at ${new Date(from).toISOString()}: ${example}). See docs/guides/backfill.md#rejected-values`
  );
}

function formatOpenGaps(gaps: readonly CandleSpan[]): string {
  const series = formatTruncatedList(gaps.map(({ pair, interval }) => `${pair} ${interval}`));
  return `unresolved candle gaps in ${series} can block the trading agent's decisions. Fix: see docs/reference/app-faults.md#an-open-gap-event`;
}
