/** Compares stored candles with the exchange's, finds the missing ones, and stores the exchange's through the app. */
import { candleCloseTime, intervalMs } from "../../contracts/candle-interval";
import type { AppMarketDataFunctions, CandleSeries, StoredCandle } from "./app-functions";
import type { ExchangeCandle } from "./exchange-client";
import { toIso } from "./time";
import { appendToUndoLog } from "./undo-log";

/** The `source` of a row that the app or the repair fetched over REST. */
export const REST_SOURCE = "bingx_rest";
const VALUES = ["open", "high", "low", "close", "volume"] as const;
/** Candles per repair batch ("page"). It is below the exchange's limit of 500 per request, to allow some overlap. */
export const CANDLES_PER_REPAIR_BATCH = 480;
const WRITE_TIMES_SQL = `SELECT open_time, updated_at FROM bingx_candles
  WHERE pair = $1 AND interval = $2 AND open_time BETWEEN $3 AND $4`;

/** A range of candle open times in epoch milliseconds. `from` is inclusive, and `to` is exclusive. */
export interface CandleOpenTimeRange {
  from: number;
  to: number;
}

/** Stored candles by open time, oldest first. */
export type StoredCandles = Map<number, StoredCandle>;

export const formatCandle = (candle: ExchangeCandle | StoredCandle | undefined): string =>
  candle ? VALUES.map((key) => Number(candle[key])).join("/") : "none";

export const matchesStoredCandle = (served: ExchangeCandle, stored: StoredCandles): boolean =>
  formatCandle(served) === formatCandle(stored.get(served.time));

/** Whether the WebSocket stream last wrote the row, which may then be incomplete or hold another candle's prices. */
export const wasWrittenFromWebSocket = (row: StoredCandle | undefined): boolean => row?.source !== REST_SOURCE;

export async function readCandles(
  app: AppMarketDataFunctions,
  series: CandleSeries,
  { from, to }: CandleOpenTimeRange,
): Promise<StoredCandles> {
  const rows = await app.listBingxCandles({ ...series, start: toIso(from), end: toIso(to - 1) });
  return new Map(rows.map((row) => [Date.parse(row.open_time), row]));
}

/** Returns when each of the candles was last written, by open time. */
export async function readCandleWriteTimes(
  app: AppMarketDataFunctions,
  { pair, interval }: CandleSeries,
  stored: StoredCandles,
): Promise<Map<number, number>> {
  const candles = [...stored.values()];
  const rows = candles.every(({ updated_at }) => updated_at)
    ? candles
    : await app
        .getTimescaleSql("candles are repaired")
        .unsafe(WRITE_TIMES_SQL, [pair, interval, candles[0].open_time, candles.at(-1)!.open_time]);
  return new Map(rows.map((row) => [+new Date(row.open_time as string), +new Date(row.updated_at as string)]));
}

/** Returns the open time of a series' oldest stored candle, or undefined if none is stored. */
export async function readOldestCandleOpenTime(
  app: AppMarketDataFunctions,
  series: CandleSeries,
): Promise<number | undefined> {
  const [row] = await app.listBingxCandles({ ...series, limit: 1 });
  return row && Date.parse(row.open_time);
}

/** Records in the undo log the rows that storing `candles` changes in more than their write time. */
async function recordCandles(
  app: AppMarketDataFunctions,
  series: CandleSeries,
  candles: ExchangeCandle[],
): Promise<void> {
  // Read the rows again, because the app may have written them during the request to the exchange.
  const stored = await readCandles(app, series, { from: candles[0].time, to: candles.at(-1)!.time + 1 });
  const writeTimes = await readCandleWriteTimes(app, series, stored);
  const valuesOf = (candle: ExchangeCandle | StoredCandle): object =>
    Object.fromEntries(VALUES.map((key) => [key, Number(candle[key])]));
  const entries = candles.flatMap((candle) => {
    const row = stored.get(candle.time);
    if (matchesStoredCandle(candle, stored) && !wasWrittenFromWebSocket(row) && !row?.quote_volume) return [];
    const oldRow = row && {
      ...valuesOf(row),
      close_time: row.close_time,
      quote_volume: row.quote_volume ?? undefined,
      source: row.source ?? undefined,
      updated_at: toIso(writeTimes.get(candle.time) ?? 0),
    };
    return { time: toIso(candle.time), oldRow, newRow: { ...valuesOf(candle), source: REST_SOURCE } };
  });
  await appendToUndoLog(app, series, entries);
}

/**
 * Stores candles, given oldest first, through the app's backfill function, so that the rows have the app's format.
 * Stores none unless the undo log has the rows that they replace.
 */
export async function storeCandles(
  app: AppMarketDataFunctions,
  series: CandleSeries,
  data: ExchangeCandle[],
): Promise<void> {
  if (data.length === 0) return;
  await recordCandles(app, series, data);
  await app.backfillBingxCandleWindow({
    ...series,
    startTime: toIso(data[0].time),
    endTime: toIso(data.at(-1)!.time + 1),
    maxBatches: 1,
    fetcher: async () => Response.json({ code: 0, msg: "", data }),
  });
}

/** Returns the time ranges within `span` that have missing candles, given the open times of the existing ones. */
export function findCandleGaps(
  openTimes: Iterable<number>,
  interval: string,
  span: CandleOpenTimeRange,
): CandleOpenTimeRange[] {
  const length = intervalMs(interval);
  const gaps: CandleOpenTimeRange[] = [];
  let next: number | undefined;
  for (const time of [...openTimes].sort((a, b) => a - b)) {
    const isGap = next === undefined ? time - span.from >= length : time - next > length / 2;
    if (isGap) gaps.push({ from: next ?? span.from, to: time });
    next = Math.max(next ?? 0, candleCloseTime(time, interval));
  }
  if ((next ?? span.from) < span.to) gaps.push({ from: next ?? span.from, to: span.to });
  return gaps;
}
