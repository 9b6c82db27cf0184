/**
 * The app's functions that runtime/app-preload calls inside the worker's process, and the app modules that export them.
 */
import { dirname, join } from "node:path";

export interface CandleSeries {
  pair: string;
  interval: string;
}

export interface StoredCandle {
  open_time: string;
  close_time?: string;
  open: number;
  high: number;
  low: number;
  close: number;
  volume: number;
  quote_volume?: number | null;
  source?: string | null;
  /** When the row was last written. The app returns this field from Convex, but not from Postgres. */
  updated_at?: string;
}

export interface StoredFundingRate {
  pair: string;
  funding_time: string;
  funding_rate: number;
  source?: string | null;
}

export interface MarketDataGapEvent {
  id: string;
  pair: string;
  interval: string | null;
  gap_start: string | Date;
  gap_end: string | Date;
}

/** A time range of rows to list. `start` and `end` are inclusive ISO times. */
interface RowRange {
  start?: string;
  end?: string;
  limit?: number;
}

export interface AppMarketDataFunctions {
  toBingxSymbol(pair: string): string;
  /** Returns the stored candles, oldest first. */
  listBingxCandles(filter: CandleSeries & RowRange): Promise<StoredCandle[]>;
  /** Returns the stored funding rates, oldest first. */
  listBingxFundingRates(filter: { pair: string } & RowRange): Promise<StoredFundingRate[]>;
  upsertBingxFundingRates(rows: StoredFundingRate[]): Promise<unknown>;
  /** Returns the operator's settings of a feed, if there are any. */
  getIngestionConfig(
    sourceType: string,
    sourceId: null,
    feed: string,
  ): Promise<{ enabled: boolean; refresh_interval_seconds?: number | null } | null>;
  /** Returns whether a market data feed is due for a poll, without taking the feed's ingest lock. */
  shouldRunIngestion(feed: {
    sourceType: string;
    sourceId: null;
    feed: string;
    trigger: string;
  }): Promise<{ allowed: boolean; reason?: string; nextRunAt?: string | null }>;
  /** Polls the market data feeds that are due. Returns [] if none is, or if another ingest holds the ingest lock. */
  runBingxMarketDataIngest(options: { trigger: string }): Promise<unknown[]>;
  /** Stores the candles that `fetcher` returns, with the source "bingx_rest". */
  backfillBingxCandleWindow(
    window: CandleSeries & { startTime: string; endTime: string; maxBatches: number; fetcher: () => Promise<Response> },
  ): Promise<unknown>;
  /** Returns the app's pool of Postgres connections. */
  getTimescaleSql(requiredBy: string): {
    unsafe(sql: string, parameters: string[]): Promise<Record<string, unknown>[]>;
  };
  listOpenDataGapEvents(filter: { source_type: string }): Promise<MarketDataGapEvent[]>;
  resolveDataGapEvent(id: string): Promise<unknown>;
}

/** The module of each function, relative to the app's backend. */
const MODULES: Readonly<Record<keyof AppMarketDataFunctions, string>> = {
  toBingxSymbol: "src/config/market_catalog",
  listBingxCandles: "src/db/repositories/bingx_market_data",
  listBingxFundingRates: "src/db/repositories/bingx_market_data",
  upsertBingxFundingRates: "src/db/repositories/bingx_market_data",
  getIngestionConfig: "src/db/repositories/ingestion_configs",
  shouldRunIngestion: "src/services/ingestion_control",
  runBingxMarketDataIngest: "src/services/bingx_market_data_ingest",
  backfillBingxCandleWindow: "src/services/bingx_market_data_ingest",
  getTimescaleSql: "src/db/timescale/client",
  listOpenDataGapEvents: "src/db/repositories/data_gap_events",
  resolveDataGapEvent: "src/db/repositories/data_gap_events",
};

/** Returns an export of the app, or undefined if the module or the export does not exist. */
export type AppModuleExportLoader = (module: string, name: string) => Promise<unknown>;

/** @param entry Path of the app's src/jobs/worker.ts. */
export function createAppModuleExportLoader(entry: string): AppModuleExportLoader {
  return (module, name) =>
    import(join(dirname(entry), "../..", module)).then(
      (exports: Record<string, unknown>) => exports[name],
      () => undefined,
    );
}

/** Loads the app's functions. One that the app lacks is listed in `missing`, and throws when it is called. */
export async function loadAppFunctions(
  load: AppModuleExportLoader,
): Promise<{ app: AppMarketDataFunctions; missing: string[] }> {
  const app: Record<string, unknown> = {};
  const missing: string[] = [];
  for (const [name, module] of Object.entries(MODULES)) {
    app[name] = await load(module, name);
    if (typeof app[name] === "function") continue;
    missing.push(`${name} in ${module}`);
    app[name] = (): never => {
      throw new Error(`the app lacks the function ${name} in ${module}`);
    };
  }
  return { app: app as unknown as AppMarketDataFunctions, missing };
}
