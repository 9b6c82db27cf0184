/** What a backfill and its proof read from the app's tables: an interface to Convex, or to memory in tests. */
import { resolvePair, type Feed } from "../../../contracts/markets";

/** The app's lock: while a run of this "feed" is running, a second ingest does nothing and answers with an empty list. */
export const LOCK_FEED = "__bingx_cycle_lock__";

export interface IngestionRun {
  readonly id: string;
  /** "manual": started by a request; "schedule": the worker's own. */
  readonly trigger: string;
  readonly status: string;
  /** Milliseconds since 1970. */
  readonly startedAt: number;
  readonly finished: boolean;
  readonly rows: number;
  readonly error: string | undefined;
}

export interface CandleEdges {
  /** Milliseconds since 1970 at which the oldest candle opens; undefined when there is none. */
  readonly oldest: number | undefined;
  readonly newest: number | undefined;
}

export interface MarketData {
  /** For messages. */
  readonly address: string;
  /** Milliseconds since 1970 by the clock of the machine that Convex is on. @throws Unreachable when it does not answer */
  now(): Promise<number>;
  /** Opening times of the candles since `from`, ascending. */
  openTimes(pair: string, interval: string, from: number): Promise<readonly number[]>;
  edges(pair: string, interval: string): Promise<CandleEdges>;
  /** Times of the rows since `from`, ascending. */
  times(feed: Exclude<Feed, "candles">, pair: string, from: number): Promise<readonly number[]>;
  /** The newest runs of the app's ingest lock, newest first. */
  lockRuns(): Promise<readonly IngestionRun[]>;
}

/**
 * Reads each pair under the name that the app's API serves and backfills. The worker also polls a few rows under the
 * alias Gold-USDT, whose gaps no backfill can close.
 */
export function withResolvedPairs(data: MarketData, pairs: readonly string[]): MarketData {
  const resolve = (pair: string): string => resolvePair(pairs, pair) ?? pair;
  return {
    ...data,
    openTimes: (pair, interval, from) => data.openTimes(resolve(pair), interval, from),
    edges: (pair, interval) => data.edges(resolve(pair), interval),
    times: (feed, pair, from) => data.times(feed, resolve(pair), from),
  };
}
