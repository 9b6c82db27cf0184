/** Fetches market data feeds by REST and converts them to rows of the app's tables. */
import { TABLE_NAME_BY_FEED, type Feed } from "../../../contracts/markets";

import type { BingxClient } from "./bingx";
import type { StoredRow, BackendStore } from "./store";

const REST_SOURCE = "bingx_rest";
/** Largest `limit` that the app requests, by kind of data. */
const REQUEST_LIMITS = { candles: 500, trades: 1000, funding: 1000, depth: 50 } as const;
/** Time range of one request for older funding rates: a full page of eight-hour settlements. */
const FUNDING_PAGE_MS = REQUEST_LIMITS.funding * 8 * 3_600_000;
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

/** Fetches a pair's funding rates as table rows: the newest, unless a range is given. */
async function fetchFundingRows(
  bingx: BingxClient,
  pair: string,
  range?: { readonly startTime: number; readonly endTime: number },
): Promise<StoredRow[]> {
  const rates = await bingx.quote<{ fundingRate: string; fundingTime: number }[] | null>(
    "/openApi/swap/v2/quote/fundingRate",
    pair,
    { limit: REQUEST_LIMITS.funding, ...range },
  );
  return (rates ?? []).map((r) => ({
    pair,
    funding_time: toIsoTime(r.fundingTime),
    funding_rate: Number(r.fundingRate),
    source: REST_SOURCE,
  }));
}

/**
 * Requests the page of funding rates before `oldestMs`, or up to now if none is stored. Like the app's backfill, it
 * never requests a newer rate, and returns whatever comes back.
 * @returns the rows, and the time of the oldest one if the history may continue before it
 */
export async function fetchOlderFundingRows(
  bingx: BingxClient,
  pair: string,
  oldestMs: number | undefined,
  nowMs: number,
): Promise<{ readonly rows: StoredRow[]; readonly continuesBeforeMs?: number }> {
  const endTime = oldestMs === undefined ? nowMs : oldestMs - 1;
  const rows = await fetchFundingRows(bingx, pair, { startTime: Math.max(0, endTime - FUNDING_PAGE_MS), endTime });
  const first = Math.min(...rows.map(({ funding_time }) => Date.parse(String(funding_time))));
  return first <= endTime ? { rows, continuesBeforeMs: first } : { rows };
}

/** Returns the time of a pair's oldest stored funding rate, or undefined if there is none. */
export async function findOldestFundingTime(store: BackendStore, pair: string): Promise<number | undefined> {
  const time = await store.query<string | null>("bingx_funding_rates:earliestTime", { pair });
  return time ? Date.parse(time) : undefined;
}

/**
 * Fetches a feed's newest rows for a pair.
 * @param nowMs time of a row whose response has none
 * @param limit number of trades. @default the app's limit
 */
type FeedFetcher = (bingx: BingxClient, pair: string, nowMs: number, limit?: number) => Promise<StoredRow[]>;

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
  trades: async (bingx, pair, _nowMs, limit = REQUEST_LIMITS.trades) => {
    const trades = await bingx.quote<
      { fillId: string; price: string; qty: string; isBuyerMaker: boolean; time: number }[]
    >("/openApi/swap/v2/quote/trades", pair, { limit });
    return trades.map((t) => ({
      pair,
      trade_id: String(t.fillId),
      price: Number(t.price),
      quantity: Number(t.qty),
      side: t.isBuyerMaker ? "sell" : "buy",
      executed_at: toIsoTime(t.time),
      source: REST_SOURCE,
    }));
  },
  funding: (bingx, pair) => fetchFundingRows(bingx, pair),
  open_interest: async (bingx, pair) => {
    const { openInterest, time } = await bingx.quote<{ openInterest: string; time: number }>(
      "/openApi/swap/v2/quote/openInterest",
      pair,
    );
    return [{ pair, captured_at: toIsoTime(time), open_interest: Number(openInterest), source: REST_SOURCE }];
  },
  mark_index: async (bingx, pair, nowMs) => {
    const { markPrice, indexPrice } = await bingx.quote<{ markPrice: string; indexPrice: string }>(
      "/openApi/swap/v2/quote/premiumIndex",
      pair,
    );
    return [
      {
        pair,
        captured_at: toIsoTime(nowMs),
        mark_price: Number(markPrice),
        index_price: Number(indexPrice),
        source: REST_SOURCE,
      },
    ];
  },
  ticker: async (bingx, pair, nowMs) => {
    const { lastPrice, volume, priceChange } = await bingx.quote<{
      lastPrice: string;
      volume: string;
      priceChange: string;
    }>("/openApi/swap/v2/quote/ticker", pair);
    return [
      {
        pair,
        captured_at: toIsoTime(nowMs),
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
    await store.mutation("data:write", {
      table: TABLE_NAME_BY_FEED.orderbook,
      action: "insert",
      payload: rows,
      select: ["id"],
    });
  else await store.mutation(`${TABLE_NAME_BY_FEED[feed]}:upsertBatch`, { rows });
}
