/**
 * Measures market data coverage for every pair and feed. Data that cannot be read is inconclusive, never a pass or a
 * failure.
 */
import type { CandleSpan } from "../../../contracts/market-data-report";
import { FEED_NAMES, type Feed } from "../../../contracts/markets";
import type { CutoverSide } from "../../systems/sides";
import { Unreachable } from "../../systems/http";
import { silentProgress, type ProgressReporter } from "../../command/progress";
import { worstVerdict } from "../../command/verdict";
import {
  ROW_CLOCK_SKEW_TOLERANCE_MS,
  assessCandleCoverage,
  assessFeedCoverage,
  computeCoverageWindow,
  type CoverageSettings,
  type RowTimestampsResult,
} from "./assess";
import type { MarketDataReader } from "./market-data";
import { type PairFeedCoverage, type CoverageReport } from "./report";

/**
 * After this many consecutive connection failures, the database counts as down and the remaining queries are skipped.
 */
const MAX_CONSECUTIVE_FAILURES = 3;

interface MeasureCoverageOptions {
  /** Name of the environment, for the report. */
  readonly environment: string;
  readonly side: CutoverSide;
  readonly pairs: readonly string[];
  readonly settings: CoverageSettings;
  /** Periods for which the exchange has no candles. They do not count as gaps. @default none */
  readonly holes?: readonly CandleSpan[];
  readonly progress?: ProgressReporter;
  /** Aborts the measurement with an error. */
  readonly signal?: AbortSignal;
}

/**
 * Reads the stored rows of every pair and feed, and reports their gaps.
 * @throws Unreachable if Convex does not respond at all
 */
export async function measureCoverage(
  data: MarketDataReader,
  { environment, side, pairs, settings, holes, progress = silentProgress, signal }: MeasureCoverageOptions,
): Promise<CoverageReport> {
  const now = await data.now();
  const step = progress.step(
    `coverage of ${pairs.length} pairs in ${FEED_NAMES.length} feeds`,
    pairs.length * FEED_NAMES.length,
  );
  const cells: PairFeedCoverage[] = [];
  const began = performance.now();
  const elapsed = (): number => performance.now() - began;
  let unreachable = 0;
  const read = async (query: () => Promise<readonly number[]>): Promise<RowTimestampsResult> => {
    signal?.throwIfAborted();
    if (unreachable >= MAX_CONSECUTIVE_FAILURES) return { unread: "not queried: Convex stopped responding" };
    try {
      const times = await query();
      unreachable = 0;
      // Ignore rows that arrived during the measurement, so that all pairs are judged at the same instant.
      const present = now + elapsed();
      return times.filter((time) => time <= now || time > present + ROW_CLOCK_SKEW_TOLERANCE_MS);
    } catch (error) {
      signal?.throwIfAborted();
      if (error instanceof Unreachable) unreachable += 1;
      return { unread: `could not be read: ${(error as Error).message}` };
    }
  };
  const measureCell = async (pair: string, feed: Feed): Promise<PairFeedCoverage> => {
    if (feed !== "candles") {
      const times = await read(() => data.times(feed, pair, computeCoverageWindow(feed, settings, now).from));
      return assessFeedCoverage(pair, feed, times, settings, now);
    }
    const readings = new Map<string, RowTimestampsResult>();
    for (const interval of settings.intervals)
      readings.set(
        interval,
        await read(() => data.openTimes(pair, interval, computeCoverageWindow(feed, settings, now, interval).from)),
      );
    return assessCandleCoverage(pair, readings, settings, now, holes);
  };
  try {
    for (const pair of pairs) {
      for (const feed of FEED_NAMES) {
        cells.push(await measureCell(pair, feed));
        step.advance(1);
      }
    }
  } catch (error) {
    step.failed("interrupted");
    throw error;
  }
  const verdict = worstVerdict(cells.map((cell) => cell.verdict));
  step.done(verdict);
  return {
    version: 1,
    environment,
    side,
    convex: data.address,
    at: new Date(now).toISOString(),
    verdict,
    pairs,
    cells,
  };
}
