/**
 * Reads market data from the Postgres database that the app's TIMESCALE_URL names. Each query opens a new connection to
 * the data node, so all pairs are fetched in one query.
 */
import { FEED_DEFINITIONS, TABLE_NAME_BY_FEED } from "../../../contracts/markets";
import { quoteSqlLiteral } from "../../../contracts/sql";
import type { MarketDataReader } from "./market-data";
import { isUndefinedTable, type SqlDatabase } from "../../systems/legacy/psql";

type TimesByPair = ReadonlyMap<string, readonly number[]>;

const epochMsSql = (time: string): string => `round(extract(epoch FROM ${time}) * 1000)`;
const parseTimes = (line: string): (number | undefined)[] =>
  line.split("|").map((ms) => (ms === "" ? undefined : Number(ms)));

/**
 * Creates a market data reader backed by Postgres.
 * @param pairs all pairs that will be queried. The app's tables are indexed by pair
 * @param runs reads the ingestion runs, which remain in Convex
 */
export function createPostgresMarketDataReader(
  { address, query: rawQuery }: SqlDatabase,
  pairs: readonly string[],
  { lockRuns }: Pick<MarketDataReader, "lockRuns">,
): MarketDataReader {
  /** Runs a query, treating a missing table as empty: the app creates its tables on first write. */
  const queryOrEmpty: SqlDatabase["query"] = (sql) =>
    rawQuery(sql).catch((error: Error) => {
      if (isUndefinedTable(error)) return [];
      throw error;
    });
  /** Caches the latest query result of each table and interval. */
  const cache = new Map<string, { readonly from: number; readonly times: Promise<TimesByPair> }>();
  const since = async (from: number, table: string, time: string, interval?: string): Promise<TimesByPair> => {
    const series = `${table} ${interval ?? ""}`;
    const kept = cache.get(series);
    if (kept?.from === from) return kept.times;
    const only = interval === undefined ? "" : ` AND interval = ${quoteSqlLiteral(interval)}`;
    const times = queryOrEmpty(
      `SELECT DISTINCT pair, ${epochMsSql(time)} FROM ${table} WHERE pair IN (${pairs.map(quoteSqlLiteral).join(", ")})${only} AND ${time} >= to_timestamp(${from / 1_000}) ORDER BY 2`,
    ).then(groupTimesByPair);
    cache.set(series, { from, times });
    times.catch(() => cache.delete(series));
    return times;
  };
  const candles = FEED_DEFINITIONS.candles.time;
  return {
    address,
    lockRuns,
    now: async () => Number((await queryOrEmpty(`SELECT ${epochMsSql("clock_timestamp()")}`))[0]),
    openTimes: async (pair, interval, from) =>
      (await since(from, TABLE_NAME_BY_FEED.candles, candles, interval)).get(pair) ?? [],
    async edges(pair, interval) {
      const [line = "|"] = await queryOrEmpty(
        `SELECT ${epochMsSql(`min(${candles})`)}, ${epochMsSql(`max(${candles})`)} FROM ${TABLE_NAME_BY_FEED.candles} WHERE pair = ${quoteSqlLiteral(pair)} AND interval = ${quoteSqlLiteral(interval)}`,
      );
      const [oldest, newest] = parseTimes(line);
      return { oldest, newest };
    },
    async newestTimes(pair, interval, windows) {
      const columns = windows.map(({ feed, maxAgeMs }) => {
        const { time } = FEED_DEFINITIONS[feed];
        const series = `pair = ${quoteSqlLiteral(pair)}${feed === "candles" ? ` AND interval = ${quoteSqlLiteral(interval)}` : ""}`;
        return `(SELECT ${epochMsSql(`max(${time})`)} FROM ${TABLE_NAME_BY_FEED[feed]} WHERE ${series} AND ${time} >= now() - interval '${maxAgeMs} ms')`;
      });
      // If any feed's table is missing, the whole query yields no row, and the caller must read the feeds separately.
      return (await queryOrEmpty(`SELECT ${columns.join(", ")}`)).map(parseTimes).at(0);
    },
    times: async (feed, pair, from) =>
      (await since(from, TABLE_NAME_BY_FEED[feed], FEED_DEFINITIONS[feed].time)).get(pair) ?? [],
  };
}

function groupTimesByPair(lines: readonly string[]): TimesByPair {
  const times = new Map<string, number[]>();
  for (const line of lines) {
    const [pair, ms] = line.split("|");
    const known = times.get(pair);
    if (known) known.push(Number(ms));
    else times.set(pair, [Number(ms)]);
  }
  return times;
}
