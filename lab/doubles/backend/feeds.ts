/** Fetches market data feeds by REST and converts them to rows of the app's tables. */
import { FEEDS, type Feed } from "../../../contracts/markets";

import type { BingxClient } from "./bingx";
import type { StoredRow, BackendStore } from "./store";

const REST_SOURCE = "bingx_rest";
/** Largest `limit` that the app requests, by kind of data. */
const REQUEST_LIMITS = { candles: 500, trades: 1000, funding: 1000, depth: 50 } as const;
const INTERVAL_UNIT_MS: Readonly<Record<string, number>> = {
  m: 60_000,
  h: 3_600_000,
  d: 86_400_000,
  w: 604_800_000,
  M: 2_592_000_000,
};

export const toIsoTime = (ms: number): string => new Date(ms).toISOString();

/** Converts an interval such as "1m" to milliseconds. A month has 30 days, as in the app. */
export function intervalToMs(interval: string): number {
  const match = /^(\d+)([mhdwM])$/.exec(interval);
  return match ? Number(match[1]) * INTERVAL_UNIT_MS[match[2]] : 60_000;
}

interface Kline {
  readonly time: number;
  readonly open: string;
  readonly high: string;
  readonly low: string;
  readonly close: string;
  readonly volume: string;
}

/** Fetches a pair's candles as table rows. `endTime` is the latest open time to include. */
export async function fetchCandleRows(
  bingx: BingxClient,
  pair: string,
  interval: string,
  range: { readonly endTime?: number; readonly startTime?: number; readonly limit?: number } = {},
): Promise<StoredRow[]> {
  const { limit = REQUEST_LIMITS.candles, ...times } = range;
  const klines = await bingx.quote<Kline[]>("/openApi/swap/v3/quote/klines", pair, { interval, limit, ...times });
  return klines.map((k) => ({
    pair,
    interval,
    open_time: toIsoTime(k.time),
    close_time: toIsoTime(k.time + intervalToMs(interval)),
    open: Number(k.open),
    high: Number(k.high),
    low: Number(k.low),
    close: Number(k.close),
    volume: Number(k.volume),
    quote_volume: null,
    source: REST_SOURCE,
  }));
}

/** Fetches a feed's newest rows for a pair. @param limit number of trades or funding rates. @default the app's limit */
type FeedFetcher = (bingx: BingxClient, pair: string, limit?: number) => Promise<StoredRow[]>;

/** REST fetcher for each feed except candles, which also need an interval. */
export const FEED_FETCHERS: Readonly<Record<Exclude<Feed, "candles">, FeedFetcher>> = {
  orderbook: async (bingx, pair) => {
    const { bids, asks, T } = await bingx.quote<{ bids: unknown[]; asks: unknown[]; T: number }>(
      "/openApi/swap/v2/quote/depth",
      pair,
      { limit: REQUEST_LIMITS.depth },
    );
    return [
      {
        pair,
        captured_at: toIsoTime(T),
        depth_level: Math.max(bids.length, asks.length),
        bids,
        asks,
        source: REST_SOURCE,
      },
    ];
  },
  trades: async (bingx, pair, limit = REQUEST_LIMITS.trades) => {
    const trades = await bingx.quote<{ id: string; price: string; qty: string; isBuyerMaker: boolean; time: number }[]>(
      "/openApi/swap/v2/quote/trades",
      pair,
      { limit },
    );
    return trades.map((t) => ({
      pair,
      trade_id: t.id,
      price: Number(t.price),
      quantity: Number(t.qty),
      side: t.isBuyerMaker ? "sell" : "buy",
      executed_at: toIsoTime(t.time),
      source: REST_SOURCE,
    }));
  },
  funding: async (bingx, pair, limit = REQUEST_LIMITS.funding) => {
    const rates = await bingx.quote<{ fundingRate: string; fundingTime: number }[]>(
      "/openApi/swap/v2/quote/fundingRate",
      pair,
      { limit },
    );
    return rates.map((r) => ({
      pair,
      funding_time: toIsoTime(r.fundingTime),
      funding_rate: Number(r.fundingRate),
      source: REST_SOURCE,
    }));
  },
  open_interest: async (bingx, pair) => {
    const { openInterest, time } = await bingx.quote<{ openInterest: string; time: number }>(
      "/openApi/swap/v2/quote/openInterest",
      pair,
    );
    return [{ pair, captured_at: toIsoTime(time), open_interest: Number(openInterest), source: REST_SOURCE }];
  },
  mark_index: async (bingx, pair) => {
    const { markPrice, indexPrice, time } = await bingx.quote<{ markPrice: string; indexPrice: string; time: number }>(
      "/openApi/swap/v2/quote/premiumIndex",
      pair,
    );
    return [
      {
        pair,
        captured_at: toIsoTime(time),
        mark_price: Number(markPrice),
        index_price: Number(indexPrice),
        source: REST_SOURCE,
      },
    ];
  },
  ticker: async (bingx, pair) => {
    const { lastPrice, volume, priceChange, time } = await bingx.quote<{
      lastPrice: string;
      volume: string;
      priceChange: string;
      time: number;
    }>("/openApi/swap/v2/quote/ticker", pair);
    return [
      {
        pair,
        captured_at: toIsoTime(time),
        last_price: Number(lastPrice),
        volume_24h: Number(volume),
        price_change_24h: Number(priceChange),
        source: REST_SOURCE,
      },
    ];
  },
};

/**
 * Writes a feed's rows, of any pairs, in one mutation. As in the app, order books are inserted and all other rows
 * upserted.
 */
export async function writeFeedRows(store: BackendStore, feed: Feed, rows: readonly StoredRow[]): Promise<void> {
  if (rows.length === 0) return;
  if (feed === "orderbook")
    await store.mutation("data:write", { table: FEEDS.orderbook, action: "insert", payload: rows, select: ["id"] });
  else await store.mutation(`${FEEDS[feed]}:upsertBatch`, { rows });
}
