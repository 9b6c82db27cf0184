/** Constants dictated by the app's Binance ingestion programs. */

/**
 * Kinds of Binance data to backfill, in the order in which the app's scripts/binance-full-backfill.ts indexes them by
 * NOMAD_ALLOC_INDEX.
 */
export const BINANCE_BACKFILLS = ["candles", "agg-trades", "funding-rates", "special-klines", "sentiment"] as const;
