/** The interface through which backfills and coverage checks read the app's market data. */
import { resolvePair, type Feed } from "../../../contracts/markets";

/**
 * Pseudo-feed that the app uses as its ingest lock. While an ingestion run of this feed is active, any other ingest
 * call does nothing and returns an empty list.
 */
export const INGEST_LOCK_FEED_NAME = "__bingx_cycle_lock__";

export interface IngestionRun {
  readonly id: string;
  /** "manual" if an API request started the ingestion run, "schedule" if the worker's scheduler did. */
  readonly trigger: string;
  readonly status: string;
  /** Start time, in epoch milliseconds. */
  readonly startedAt: number;
  readonly finished: boolean;
  readonly finishedAt?: number;
  readonly rows: number;
  readonly error: string | undefined;
}

export interface CandleTimeRange {
  /** Open time of the oldest candle in epoch milliseconds, or undefined if there are no candles. */
  readonly oldest: number | undefined;
  readonly newest: number | undefined;
}

/** A market data feed and a time window: the last `maxAgeMs` milliseconds, by the database's clock. */
interface FeedWindow {
  readonly feed: Feed;
  readonly maxAgeMs: number;
}

export interface MarketDataReader {
  /** Location of the data store, for messages. */
  readonly address: string;
  /** Returns the database host's time in epoch milliseconds. @throws Unreachable if the database does not respond */
  now(): Promise<number>;
  /** Returns the open times of the candles since `from`, in ascending order. */
  openTimes(pair: string, interval: string, from: number): Promise<readonly number[]>;
  edges(pair: string, interval: string): Promise<CandleTimeRange>;
  /** Returns the timestamps of a feed's rows since `from`, in ascending order. */
  times(feed: Exclude<Feed, "candles">, pair: string, from: number): Promise<readonly number[]>;
  /**
   * Returns the newest row's timestamp for each feed in `windows`, in one query, or undefined if the feeds must be read
   * separately. Only data stores with slow queries implement it.
   */
  newestTimes?(
    pair: string,
    interval: string,
    windows: readonly FeedWindow[],
  ): Promise<(number | undefined)[] | undefined>;
  /** Returns the recent ingestion runs that took the app's ingest lock, newest first. */
  lockRuns(): Promise<readonly IngestionRun[]>;
}

/**
 * Wraps a market data reader so that a query for a pair's alias reads the rows stored under the pair's canonical name,
 * which the app's API serves and backfills. Any rows under the alias Gold-USDT are thus
 * ignored, because no backfill can close their gaps.
 */
export function withPairAliasesResolved(data: MarketDataReader, pairs: readonly string[]): MarketDataReader {
  const resolve = (pair: string): string => resolvePair(pairs, pair) ?? pair;
  return {
    ...data,
    openTimes: (pair, interval, from) => data.openTimes(resolve(pair), interval, from),
    edges: (pair, interval) => data.edges(resolve(pair), interval),
    times: (feed, pair, from) => data.times(feed, resolve(pair), from),
    newestTimes: async (pair, interval, windows) => data.newestTimes?.(resolve(pair), interval, windows),
  };
}
