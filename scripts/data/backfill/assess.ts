/** Pure functions that judge the stored rows of one pair and feed against the environment's `coverage` limits. */
import type { CandleSpan } from "../../../contracts/market-data-report";
import { FEED_DEFINITIONS, TABLE_NAME_BY_FEED, hasPair, type Feed } from "../../../contracts/markets";
import type { Environment } from "../../../environments/schema";
import { formatDuration, pluralize } from "../../command/format";
import { worstVerdict } from "../../command/verdict";
import { intervalMs } from "../../../contracts/candle-interval";
import { type PairFeedCoverage, type CoverageVerdict, type SeriesCoverage } from "./report";
import { analyzeCandleSeries, analyzeTimeSeries, type CoverageTimeWindow } from "./series";

export type CoverageSettings = Environment["coverage"];

/** A row dated further in the future than this indicates a wrong clock, which makes gaps impossible to measure. */
export const ROW_CLOCK_SKEW_TOLERANCE_MS = 60_000;
/** Maximum number of reasons listed for one pair and feed. Further reasons would be repetitive. */
const MAX_REASONS = 6;

/** Row timestamps in epoch milliseconds, or the reason why they could not be read. */
export type RowTimestampsResult = readonly number[] | { readonly unread: string };

/**
 * Returns the time window in which a feed is checked. For long candle intervals, it is widened to at least two candles.
 */
export function computeCoverageWindow(
  feed: Feed,
  { history, live }: CoverageSettings,
  now: number,
  interval?: string,
): CoverageTimeWindow {
  const from = now - (FEED_DEFINITIONS[feed].past ? history : live).milliseconds;
  return { now, from: interval === undefined ? from : Math.min(from, now - 2 * intervalMs(interval)) };
}

interface SeriesVerdict {
  readonly series?: SeriesCoverage;
  readonly verdict: CoverageVerdict;
  readonly reason?: string;
}

/**
 * Judges whether a pair has every expected candle in each interval.
 * @param readings candle open times, by interval
 * @param holes spans in which the exchange has no candles, of any pair and interval
 */
export function assessCandleCoverage(
  pair: string,
  readings: ReadonlyMap<string, RowTimestampsResult>,
  settings: CoverageSettings,
  now: number,
  holes: readonly CandleSpan[] = [],
): PairFeedCoverage {
  const late = settings.maxSilence.candles.milliseconds;
  const judged = [...readings].map(([interval, reading]): SeriesVerdict => {
    if ("unread" in reading) return { verdict: "inconclusive", reason: `${interval}: ${reading.unread}` };
    const window = computeCoverageWindow("candles", settings, now, interval);
    const own = holes.filter((hole) => hole.interval === interval && hasPair([hole.pair], pair));
    const series = analyzeCandleSeries(interval, reading, window, late, own);
    const ahead = describeClockSkew(series, now);
    if (ahead) return { series, verdict: "inconclusive", reason: `${interval}: ${ahead}` };
    if (series.rows === 0)
      return {
        series,
        verdict: "fail",
        reason: `${interval}: no candles in the last ${formatDuration(now - window.from)}`,
      };
    return series.missing === 0
      ? { series, verdict: "pass" }
      : {
          series,
          verdict: "fail",
          reason:
            `${interval}: ${pluralize(series.missing, "candle")} missing in ${pluralize(series.gapCount, "gap")}, ` +
            `the first from ${series.gaps[0].from} to ${series.gaps[0].to}`,
        };
  });
  return buildCoverageCell(pair, "candles", settings, now, judged);
}

export function assessFeedCoverage(
  pair: string,
  feed: Exclude<Feed, "candles">,
  reading: RowTimestampsResult,
  settings: CoverageSettings,
  now: number,
): PairFeedCoverage {
  const allowed = settings.maxSilence[feed];
  const judge = (): SeriesVerdict => {
    if ("unread" in reading) return { verdict: "inconclusive", reason: reading.unread };
    const window = computeCoverageWindow(feed, settings, now);
    const series = analyzeTimeSeries(reading, window, allowed.milliseconds);
    const ahead = describeClockSkew(series, now);
    if (ahead) return { series, verdict: "inconclusive", reason: ahead };
    if (series.rows === 0)
      return { series, verdict: "fail", reason: `no rows in the last ${formatDuration(now - window.from)}` };
    if (series.gapCount === 0) return { series, verdict: "pass" };
    const { from, to } = series.gaps[0];
    return {
      series,
      verdict: "fail",
      reason:
        `silent for up to ${formatDuration(series.longestSilenceMs)}, more than ${formatDuration(allowed.milliseconds)}, ` +
        `${series.gapCount === 1 ? "once" : `${series.gapCount} times`}: the first from ${from} to ${to}`,
    };
  };
  return buildCoverageCell(pair, feed, settings, now, [judge()]);
}

function describeClockSkew({ newest }: SeriesCoverage, now: number): string | undefined {
  const ahead = newest === undefined ? 0 : Date.parse(newest) - now;
  return ahead > ROW_CLOCK_SKEW_TOLERANCE_MS
    ? `its newest row is dated ${newest}, ${formatDuration(ahead)} ahead of the clock where Convex runs: either a clock or the row's timestamp is wrong`
    : undefined;
}

function buildCoverageCell(
  pair: string,
  feed: Feed,
  settings: CoverageSettings,
  now: number,
  judged: readonly SeriesVerdict[],
): PairFeedCoverage {
  const reasons = judged.flatMap(({ reason }) => reason ?? []);
  return {
    pair,
    feed,
    table: TABLE_NAME_BY_FEED[feed],
    verdict: worstVerdict(judged.map(({ verdict }) => verdict)),
    reasons:
      reasons.length > MAX_REASONS
        ? [...reasons.slice(0, MAX_REASONS), `and ${reasons.length - MAX_REASONS} more`]
        : reasons,
    since: new Date(computeCoverageWindow(feed, settings, now).from).toISOString(),
    series: judged.flatMap(({ series }) => series ?? []),
  };
}
