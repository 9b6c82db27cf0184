/** One-off REST ingestion of pairs and feeds, for POST .../backfill and .../refresh. */
import { FEED_NAMES, type Feed } from "../../../contracts/markets";
import type { BingxClient } from "./bingx";
import {
  fetchCandleRows,
  fetchOlderFundingRows,
  findOldestFundingTime,
  intervalToMs,
  FEED_FETCHERS,
  writeFeedRows,
} from "./feeds";
import { recordMarketDataLastSeenTimes } from "./source-status";
import { updateRows, equalsFilter, type StoredRow, type BackendStore } from "./store";

/**
 * Pseudo feed name whose ingestion run the app uses as a database lock, so that only one backfill or refresh runs at a
 * time.
 */
const LOCK_FEED = "__bingx_cycle_lock__";
/**
 * `source_id` of the ingestion runs that the API starts. It differs from the worker double's id, because a run cannot
 * start while another with the same id is open, and the worker double always has one open.
 */
const MANUAL_INGESTION_SOURCE_ID = "manual";
/** Caps a backfill at 25,000 candles per pair and interval, which is more than a lab needs. */
const MAX_BACKFILL_BATCHES = 50;

interface IngestOptions {
  readonly pairs: readonly string[];
  readonly intervals: readonly string[];
  /** Whether to fetch older candles as well as new ones, and older funding rates instead of new ones. */
  readonly backfill: boolean;
  /** Number of batches of 500 older candles to fetch for each pair and interval. */
  readonly batches: number;
  readonly runTimeoutMinutes: number;
  readonly instance: string;
  /** Trigger of the lock's run. @default "manual" */
  readonly trigger?: string;
}

/** A pair and the number of rows written per feed, under the app's keys, such as "openInterestInserted". */
export type PairIngestionSummary = { readonly pair: string } & Readonly<Record<string, number | string>>;

const insertedCountKey = (feed: Feed): string =>
  feed === "ticker" ? "tickersInserted" : `${feed.replace(/_./g, (letter) => letter[1].toUpperCase())}Inserted`;

interface StartIfIdleResult {
  readonly created: boolean;
  readonly run: { readonly id: string; readonly started_at: string } | null;
}

/**
 * Ingests all feeds of the given pairs, and resolves when everything is written.
 * @returns a summary for each pair, or an empty array if another ingestion holds the lock
 * @throws Error if the exchange or the store fails; the runs are then marked as failed
 */
export async function ingestMarketData(
  store: BackendStore,
  bingx: BingxClient,
  options: IngestOptions,
  now: () => number,
): Promise<PairIngestionSummary[]> {
  const { created, run: lock } = await store.mutation<StartIfIdleResult>("ingestion_runs:startIfIdle", {
    source_type: "bingx",
    source_id: null,
    feed: LOCK_FEED,
    trigger: options.trigger ?? "manual",
    timeout_minutes: options.runTimeoutMinutes,
  });
  if (!created || !lock) return [];
  const runs = [{ feed: LOCK_FEED, id: lock.id }];
  const totals = new Map<string, number>();
  const finish = async (status: "succeeded" | "failed", error_summary: string | null): Promise<void> => {
    const errors = status === "failed" ? 1 : 0;
    // As in the app, the ingestion run that serves as the lock records the total row count of all feeds.
    const all = [...totals.values()].reduce((sum, count) => sum + count, 0);
    for (const { feed, id } of runs)
      await store.mutation("ingestion_runs:complete", {
        id,
        status,
        new_count: feed === LOCK_FEED ? all : (totals.get(feed) ?? 0),
        updated_count: 0,
        error_count: errors,
        error_summary,
      });
  };
  try {
    await updateRows(store, "ingestion_runs", [equalsFilter("id", lock.id)], { instance: options.instance });
    for (const feed of FEED_NAMES) {
      const run = await store.mutation<{ id: string }>("ingestion_runs:create", {
        source_type: "bingx",
        source_id: MANUAL_INGESTION_SOURCE_ID,
        feed,
        trigger: "manual",
        status: "running",
        started_at: lock.started_at,
      });
      runs.push({ feed, id: run.id });
      await updateRows(store, "ingestion_runs", [equalsFilter("id", run.id)], { instance: options.instance });
    }
    const summaries: PairIngestionSummary[] = [];
    for (const pair of options.pairs) summaries.push(await ingestPair(store, bingx, pair, options, totals, now));
    await finish("succeeded", null);
    return summaries;
  } catch (error) {
    await finish("failed", error instanceof Error ? error.message : "ingest_failed").catch(() => undefined);
    throw error;
  }
}

/** Returns the open time of a pair's oldest ("asc") or newest ("desc") stored candle, or undefined if there is none. */
async function findBoundaryCandleTime(
  store: BackendStore,
  pair: string,
  interval: string,
  order: "asc" | "desc",
): Promise<number | undefined> {
  const [row] = await store.query<StoredRow[]>("bingx_candles:listByRange", { pair, interval, order, limit: 1 });
  return row === undefined ? undefined : Date.parse(String(row.open_time));
}

async function ingestPair(
  store: BackendStore,
  bingx: BingxClient,
  pair: string,
  { intervals, batches, backfill }: IngestOptions,
  totals: Map<string, number>,
  now: () => number,
): Promise<PairIngestionSummary> {
  // The app's summary does not count order books.
  const counted = FEED_NAMES.filter((feed) => feed !== "orderbook");
  const written = new Map<Feed, number>(counted.map((feed) => [feed, 0]));
  const seen = new Map<Feed, ReadonlyMap<string, string>>();
  const write = async (feed: Feed, rows: readonly StoredRow[]): Promise<void> => {
    await writeFeedRows(store, feed, rows);
    totals.set(feed, (totals.get(feed) ?? 0) + rows.length);
    if (written.has(feed)) written.set(feed, written.get(feed)! + rows.length);
    seen.set(feed, new Map([[pair, new Date(now()).toISOString()]]));
  };
  for (const interval of intervals) {
    // As in the app, fetch new candles first. A backfill then pages backwards from the oldest stored candle.
    const [oldest, newest] = await Promise.all([
      findBoundaryCandleTime(store, pair, interval, "asc"),
      findBoundaryCandleTime(store, pair, interval, "desc"),
    ]);
    const fresh = await fetchCandleRows(
      bingx,
      pair,
      interval,
      newest === undefined ? {} : { startTime: newest + intervalToMs(interval) },
    );
    await write("candles", fresh);
    if (!backfill) continue;
    let endTime =
      (oldest ?? Math.min(now(), ...fresh.map(({ open_time }) => Date.parse(String(open_time))))) -
      intervalToMs(interval);
    for (let batch = 0; batch < Math.min(batches, MAX_BACKFILL_BATCHES); batch++) {
      const rows = await fetchCandleRows(bingx, pair, interval, { endTime });
      await write("candles", rows);
      if (rows.length === 0) break;
      endTime = Math.min(...rows.map((row) => Date.parse(String(row.open_time)))) - intervalToMs(interval);
    }
  }
  if (backfill) {
    let oldest = await findOldestFundingTime(store, pair);
    for (let batch = 0; batch < Math.min(batches, MAX_BACKFILL_BATCHES); batch++) {
      const { rows, continuesBeforeMs } = await fetchOlderFundingRows(bingx, pair, oldest, now());
      await write("funding", rows);
      if (continuesBeforeMs === undefined) break;
      oldest = continuesBeforeMs;
    }
  }
  for (const feed of FEED_NAMES)
    if (feed !== "candles" && !(feed === "funding" && backfill))
      await write(feed, await FEED_FETCHERS[feed](bingx, pair, now()));
  await recordMarketDataLastSeenTimes(store, seen, now());
  return { pair, ...Object.fromEntries([...written].map(([feed, count]) => [insertedCountKey(feed), count])) };
}
