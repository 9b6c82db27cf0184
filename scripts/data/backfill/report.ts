/** The market data coverage report, which decides whether a backfill succeeded and whether a cutover gate passes. */
import type { Feed } from "../../../contracts/markets";
import type { CutoverSide } from "../../systems/sides";

/**
 * Result of a coverage check. `inconclusive` means that the data could not be judged: investigate, then check again.
 */
export type CoverageVerdict = "pass" | "fail" | "inconclusive";

/** A period without rows, between two stored rows or at either end of the checked time window. */
export interface CoverageGap {
  /** ISO time of the last row before the gap, or the window's start. */
  readonly from: string;
  /** ISO time of the first row after the gap, or the current time. */
  readonly to: string;
  /** Number of missing candles. Undefined for feeds without a fixed interval. */
  readonly missing?: number;
}

/** Statistics about one pair's rows in one table. Candles have one series per interval. */
export interface SeriesCoverage {
  /** Candle interval. Absent for other feeds. */
  readonly interval?: string;
  /** Number of rows in the checked time window. */
  readonly rows: number;
  /** ISO time of the oldest row in the window; undefined when there is none. */
  readonly oldest: string | undefined;
  readonly newest: string | undefined;
  /** The first MAX_LISTED_GAPS gaps that exceed the allowed length. For candles, every missing candle is a gap. */
  readonly gaps: readonly CoverageGap[];
  /** Total number of gaps, including those omitted from `gaps`. */
  readonly gapCount: number;
  /** Total number of missing candles. Undefined for other feeds. */
  readonly missing?: number;
  /** Gaps, if any, that cannot be filled because the exchange lacks the candles. Not in `gaps` or `missing`. */
  readonly holes?: readonly CoverageGap[];
  /** Longest period without a row, in milliseconds, including the periods at either end of the window. */
  readonly longestSilenceMs: number;
}

export interface PairFeedCoverage {
  readonly pair: string;
  readonly feed: Feed;
  readonly table: string;
  readonly verdict: CoverageVerdict;
  /** Reasons for the verdict. Empty for a pass. */
  readonly reasons: readonly string[];
  /** ISO time at which the window begins; it ends at the report's `at`. */
  readonly since: string;
  /** One series per candle interval, or a single one for other feeds. Unreadable series are omitted. */
  readonly series: readonly SeriesCoverage[];
}

export interface CoverageReport {
  readonly version: 1;
  readonly environment: string;
  readonly side: CutoverSide;
  /** Address of the data store that was checked. */
  readonly convex: string;
  /** ISO time of the check, by the database host's clock. */
  readonly at: string;
  readonly verdict: CoverageVerdict;
  readonly pairs: readonly string[];
  /** One result per pair and feed, ordered by `pairs` and then by FEED_NAMES. */
  readonly cells: readonly PairFeedCoverage[];
}
