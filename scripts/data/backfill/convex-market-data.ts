/**
 * Reads market data from Convex through the app's public functions, paginated if the table has an index. For trades and
 * order books, the app offers only `data:query`, which scans the whole table and exceeds Convex's limits on a large
 * one. Such a table is read with the system query that the Convex CLI uses, which returns the newest rows first and
 * needs the admin key.
 */
import { z } from "zod";
import { ProblemError } from "../../../contracts/problem";
import { FEED_DEFINITIONS, TABLE_NAME_BY_FEED, type Feed } from "../../../contracts/markets";
import type { ConvexQueryClient } from "../../systems/convex/queries";
import { INGEST_LOCK_FEED_NAME, type CandleTimeRange, type IngestionRun, type MarketDataReader } from "./market-data";

/** Rows per page: a quarter of Convex's read limit per function, so that wide rows fit too. */
const PAGE_SIZE = 4_000;
/**
 * Rows per page of the CLI's system query. Small, because an order book has several kilobytes and each response is
 * buffered.
 */
const ADMIN_PAGE_SIZE = 500;
/** The app's maximum page size for ingestion runs. */
const RUNS_PAGE_SIZE = 250;

type TimedFeed = Exclude<Feed, "candles">;

const rowsSchema = z.array(z.record(z.string(), z.unknown()));
const runsSchema = z.object({
  data: z.array(
    z.object({
      id: z.string(),
      trigger: z.string(),
      status: z.string(),
      started_at: z.string(),
      finished_at: z.string().nullish(),
      new_count: z.number().nullish(),
      updated_count: z.number().nullish(),
      error_summary: z.string().nullish(),
    }),
  ),
});
const pageSchema = z.object({
  page: z.array(z.object({ pair: z.string().optional(), _creationTime: z.number() }).loose()),
  isDone: z.boolean(),
  continueCursor: z.string().nullish(),
});

const toIsoTime = (ms: number): string => new Date(ms).toISOString();

/**
 * Parses a row's timestamp into epoch milliseconds.
 * @throws Error if the timestamp is invalid, because the row would otherwise count as missing
 */
function parseRowTime(value: unknown, table: string, field: string): number {
  const ms = typeof value === "string" ? Date.parse(value) : Number.NaN;
  if (Number.isNaN(ms))
    throw new ProblemError(
      "no-time",
      { table, field },
      `${table} has a row whose ${field} is not a timestamp (${JSON.stringify(value)?.slice(0, 60)})`,
    );
  return ms;
}

/**
 * Creates a market data reader backed by Convex.
 * @param adminKey called only if a table is too large for the app's own functions. Without it, such a read fails
 * @param rowsPerPage
 * @default 4,000, a quarter of Convex's read limit per function
 */
export function createConvexMarketDataReader(
  calls: ConvexQueryClient,
  adminKey?: () => Promise<string>,
  rowsPerPage = PAGE_SIZE,
): MarketDataReader {
  const openTimePage = async (pair: string, interval: string, start?: string): Promise<number[]> =>
    z
      .array(z.string())
      .parse(
        await calls.query("bingx_candles:listOpenTimesByRange", {
          pair,
          interval,
          ...(start === undefined ? { limit: 1 } : { start, limit: rowsPerPage }),
        }),
      )
      .map((time) => parseRowTime(time, TABLE_NAME_BY_FEED.candles, "open_time"));

  const listed = async (feed: TimedFeed, pair: string, start: string): Promise<number[]> =>
    rowsSchema
      .parse(
        await calls.query(`${TABLE_NAME_BY_FEED[feed]}:listByRange`, {
          pair,
          start,
          limit: rowsPerPage,
          order: "asc",
        }),
      )
      .map((row) =>
        parseRowTime(row[FEED_DEFINITIONS[feed].time], TABLE_NAME_BY_FEED[feed], FEED_DEFINITIONS[feed].time),
      );

  const scanned = async (feed: TimedFeed, pair: string, from: number): Promise<number[]> => {
    const field = FEED_DEFINITIONS[feed].time;
    const filters = [
      { field: "pair", op: "eq", value: pair },
      { field, op: "gte", value: toIsoTime(from) },
    ];
    const { data } = z.object({ data: rowsSchema }).parse(
      await calls.query("data:query", {
        table: TABLE_NAME_BY_FEED[feed],
        filters,
        select: [field],
        order: { field, direction: "asc" },
      }),
    );
    return data.map((row) => parseRowTime(row[field], TABLE_NAME_BY_FEED[feed], field));
  };

  // Caches one scan per table, which serves all pairs of a coverage check. A check with a different start time (`from`)
  // scans the table again.
  const tails = new Map<
    TimedFeed,
    { readonly from: number; readonly byPair: Promise<ReadonlyMap<string, readonly number[]>> }
  >();
  const tail = (feed: TimedFeed, from: number, key: string): Promise<ReadonlyMap<string, readonly number[]>> => {
    const kept = tails.get(feed);
    if (kept?.from === from) return kept.byPair;
    const byPair = readRecentTimesByPair(calls, feed, from, key);
    tails.set(feed, { from, byPair });
    byPair.catch(() => tails.delete(feed));
    return byPair;
  };
  /** The feeds whose tables are too large for the app's Convex function `data:query`, with the error of each. */
  const large = new Map<TimedFeed, Error>();

  return {
    address: calls.address,
    now: async () => Date.now() + (await calls.clockAhead()),
    openTimes: (pair, interval, from) =>
      readAllPages(from, rowsPerPage, (start) => openTimePage(pair, interval, start)),
    async edges(pair, interval): Promise<CandleTimeRange> {
      const [oldest] = await openTimePage(pair, interval);
      const [newest] = rowsSchema.parse(
        await calls.query("bingx_candles:listByRange", { pair, interval, order: "desc", limit: 1 }),
      );
      return { oldest, newest: newest && parseRowTime(newest.open_time, TABLE_NAME_BY_FEED.candles, "open_time") };
    },
    async times(feed, pair, from) {
      if (FEED_DEFINITIONS[feed].listed) return readAllPages(from, rowsPerPage, (start) => listed(feed, pair, start));
      if (!large.has(feed)) {
        try {
          return await scanned(feed, pair, from);
        } catch (error) {
          if ((error as Error).name !== "QueryFailed" || !adminKey) throw error;
          large.set(feed, error as Error);
        }
      }
      const key = await adminKey!().catch((error: unknown) => {
        throw new Error(
          `${large.get(feed)!.message}; and reading the table through Convex's system query needs the admin key: ${(error as Error).message}`,
        );
      });
      return (await tail(feed, from, key)).get(pair) ?? [];
    },
    async lockRuns() {
      const { data } = runsSchema.parse(
        await calls.query("ingestion_runs:list", {
          source_type: "bingx",
          feed: INGEST_LOCK_FEED_NAME,
          page_size: RUNS_PAGE_SIZE,
        }),
      );
      return data.map((run): IngestionRun => ({
        id: run.id,
        trigger: run.trigger,
        status: run.status,
        startedAt: parseRowTime(run.started_at, "ingestion_runs", "started_at"),
        finished: Boolean(run.finished_at) || run.status !== "running",
        ...(run.finished_at && { finishedAt: parseRowTime(run.finished_at, "ingestion_runs", "finished_at") }),
        rows: (run.new_count ?? 0) + (run.updated_count ?? 0),
        error: run.error_summary ?? undefined,
      }));
    },
  };
}

/**
 * Reads all pages of ascending timestamps. Each page starts at the previous page's last timestamp, so duplicates are
 * skipped.
 */
async function readAllPages(
  from: number,
  rowsPerPage: number,
  page: (start: string) => Promise<readonly number[]>,
): Promise<number[]> {
  const all: number[] = [];
  for (let start = from; ;) {
    const times = await page(toIsoTime(start));
    const last = times.at(-1);
    for (const time of times) if (start === from || time > start) all.push(time);
    if (times.length < rowsPerPage || last === undefined) return all;
    if (last <= start)
      throw new ProblemError(
        "rows-of-one-time",
        { time: toIsoTime(start) },
        `at least ${rowsPerPage} rows share the timestamp ${toIsoTime(start)}, so later rows cannot be paginated`,
      );
    start = last;
  }
}

/**
 * Returns the timestamps since `from` by trading pair, reading the table newest first. Stops at the first row inserted
 * before `from`: a row's market timestamp precedes its insertion, so no earlier row can match.
 */
async function readRecentTimesByPair(
  calls: ConvexQueryClient,
  feed: TimedFeed,
  from: number,
  adminKey: string,
): Promise<ReadonlyMap<string, readonly number[]>> {
  const [table, field] = [TABLE_NAME_BY_FEED[feed], FEED_DEFINITIONS[feed].time];
  const byPair = new Map<string, number[]>();
  for (let cursor: string | null = null; ;) {
    const { page, isDone, continueCursor }: z.infer<typeof pageSchema> = pageSchema.parse(
      await calls.query(
        "_system/cli/tableData:default",
        { table, order: "desc", paginationOpts: { numItems: ADMIN_PAGE_SIZE, cursor } },
        { adminKey },
      ),
    );
    for (const row of page) {
      const time = parseRowTime(row[field], table, field);
      if (time < from || row.pair === undefined) continue;
      const times = byPair.get(row.pair);
      if (times) times.push(time);
      else byPair.set(row.pair, [time]);
    }
    const oldest = page.at(-1);
    if (isDone || continueCursor === null || continueCursor === undefined || (oldest && oldest._creationTime < from))
      break;
    cursor = continueCursor;
  }
  for (const times of byPair.values()) times.sort((a, b) => a - b);
  return byPair;
}
