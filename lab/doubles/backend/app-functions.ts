/** Doubles of the app's functions that runtime/app-preload calls. */
import type { AppMarketDataFunctions } from "../../../runtime/app-preload/app-functions";
import type { SqlExecutor } from "../convex/store/sql";
import { BingxClient } from "./bingx";
import { fetchCandleRows, toIsoTime, writeFeedRows } from "./feeds";
import { MarketStreamParser } from "./jobs/stream";
import { exchangeSymbol, omitAliasPairs } from "./pairs";
import type { BackendSettings } from "./settings";
import type { BackendStore, StoredRow } from "./store";

/** The app's default interval between polls. */
const POLL_INTERVAL_MS = 60_000;

interface AppFunctionDoubles extends AppMarketDataFunctions {
  /** Returns the candles that the worker stores for a frame. The app's also returns the events of other topics. */
  parseBingxWsMessage(text: string, intervalMsByKey: ReadonlyMap<string, number>): StoredRow[];
}

/** @param openSql returns the process's Postgres connections */
export function createAppFunctionDoubles(
  settings: BackendSettings,
  store: BackendStore,
  openSql: () => SqlExecutor,
): AppFunctionDoubles {
  const list = async <Row>(table: string, filter: object): Promise<Row[]> =>
    settings.sink === "none" ? [] : store.query(`${table}:listByRange`, { ...filter, order: "asc" });
  const write = async (feed: "candles" | "funding", rows: readonly StoredRow[]): Promise<void> => {
    if (settings.sink !== "none") await writeFeedRows(store, feed, rows);
  };
  const parser = new MarketStreamParser(omitAliasPairs(settings.pairs), () => undefined);
  return {
    toBingxSymbol: exchangeSymbol,
    // The preload assumes the app's fourteen intervals, but this worker keeps only its own up to date.
    listBingxCandles: async (filter) =>
      settings.intervals.includes(filter.interval) ? list("bingx_candles", filter) : [],
    listBingxFundingRates: (filter) => list("bingx_funding_rates", filter),
    upsertBingxFundingRates: (rows) =>
      write(
        "funding",
        rows.map((row) => ({ ...row })),
      ),
    getIngestionConfig: async () => null,
    // The worker's double polls by itself, so no poll is ever due.
    shouldRunIngestion: async () => ({
      allowed: false,
      reason: "interval",
      nextRunAt: toIsoTime(Date.now() + POLL_INTERVAL_MS),
    }),
    runBingxMarketDataIngest: async () => [],
    async backfillBingxCandleWindow({ pair, interval, fetcher, ...window }) {
      const range = { startTime: Date.parse(window.startTime), endTime: Date.parse(window.endTime) };
      // As in the app, a window from a candle's open time to the same time is ignored.
      if (range.endTime <= range.startTime) return 0;
      const rows = await fetchCandleRows(new BingxClient(settings.exchange, fetcher), pair, interval, range);
      await write("candles", rows);
      return rows.length;
    },
    getTimescaleSql: () => ({ unsafe: (text, parameters) => openSql().all(text, parameters) }),
    // The double has no gap monitor, so it has no events to resolve.
    listOpenDataGapEvents: async () => [],
    resolveDataGapEvent: async () => undefined,
    parseBingxWsMessage(text, intervalMsByKey) {
      const arrived = parser.read(text, intervalMsByKey);
      return arrived?.feed === "candles" ? arrived.rows.map((row) => ({ kind: "kline", ...row })) : [];
    },
  };
}
