/**
 * Symbols and simulated market data of the exchange double. All data is a function of time, so two readers always
 * agree.
 */
import { allPairs, DEFAULT_CATALOG } from "../../../contracts/markets";
import { exchangeSymbol } from "../backend/pairs";

/** A pair that the double lists but the default catalog lacks, for rehearsing the addition of a pair. */
const SPARE_PAIR = "LINK-USDT";
/** The listed symbols, deduplicated: the app maps both Gold-USDT and XAUTUSDT to XAUT-USDT. */
export const TRADING_SYMBOLS: readonly string[] = [
  ...new Set([...allPairs(DEFAULT_CATALOG), SPARE_PAIR].map(exchangeSymbol)),
];

const BASE_PRICES: Readonly<Record<string, number>> = {
  "XAUT-USDT": 4100,
  "PAXG-USDT": 4110,
  "ALGO-USDT": 0.18,
  "BTC-USDT": 88_000,
  "ETH-USDT": 2_900,
  "SOL-USDT": 135,
  "XRP-USDT": 2.1,
  "BNB-USDT": 850,
  [SPARE_PAIR]: 13,
};

/** Interval between simulated trades. Their ids are consecutive, so a missing trade is detectable. */
export const TRADE_INTERVAL_MS = 500;
/** Start of the market's history, which ensures that a backfill terminates. */
export const HISTORY_START_MS = Date.UTC(2021, 0, 1);
/** The exchange settles funding every eight hours. */
export const FUNDING_INTERVAL_MS = 8 * 3_600_000;

const INTERVAL_UNIT_MS: Readonly<Record<string, number>> = {
  m: 60_000,
  h: 3_600_000,
  d: 86_400_000,
  w: 604_800_000,
  M: 2_592_000_000,
};

/** Converts an interval such as "1m" or "4h" to milliseconds, or undefined if it is invalid. A month has 30 days. */
export function parseCandleIntervalMs(interval: string): number | undefined {
  const match = /^([1-9]\d?)([mhdwM])$/.exec(interval);
  return match ? Number(match[1]) * INTERVAL_UNIT_MS[match[2]] : undefined;
}

/** Decimal places of a symbol's price: about six significant digits. */
export function pricePrecision(symbol: string): number {
  return Math.max(2, 5 - Math.floor(Math.log10(BASE_PRICES[symbol] ?? 1)));
}

/**
 * Returns a symbol's price in USDT at a given time. It is a sum of sine waves that changes within a second and stays
 * within 3 % of the base price.
 */
export function priceAt(symbol: string, atMs: number): number {
  const base = BASE_PRICES[symbol] ?? 1;
  const phase = TRADING_SYMBOLS.indexOf(symbol);
  const wave =
    0.02 * Math.sin(atMs / 7_200_000 + phase) +
    0.006 * Math.sin(atMs / 97_000 + 2 * phase) +
    0.0005 * Math.sin(atMs / 1_300 + 3 * phase);
  return Number((base * (1 + wave)).toFixed(pricePrecision(symbol)));
}

export interface Candle {
  readonly openTime: number;
  readonly closeTime: number;
  readonly open: number;
  readonly high: number;
  readonly low: number;
  readonly close: number;
  readonly volume: number;
}

/**
 * Returns the candle that opens at `openTime`, at the previous candle's close. An unfinished candle extends to `nowMs`.
 */
export function candleAt(symbol: string, openTime: number, lengthMs: number, nowMs: number): Candle {
  const end = Math.min(openTime + lengthMs, Math.max(nowMs, openTime));
  const prices = [0, 0.2, 0.4, 0.6, 0.8, 1].map((part) => priceAt(symbol, openTime + part * (end - openTime)));
  return {
    openTime,
    closeTime: openTime + lengthMs,
    open: prices[0],
    high: Math.max(...prices),
    low: Math.min(...prices),
    close: prices[prices.length - 1],
    volume: Number(((end - openTime) / TRADE_INTERVAL_MS).toFixed(3)),
  };
}

/**
 * Returns up to `limit` candles that open in [from, to], oldest first. It selects the newest ones, or the oldest if
 * only `from` is given.
 * @param historyStartMs no candle opens earlier
 */
export function candlesInRange(
  symbol: string,
  lengthMs: number,
  range: { readonly from?: number; readonly to?: number; readonly limit: number },
  nowMs: number,
  historyStartMs = HISTORY_START_MS,
): Candle[] {
  const newest = Math.floor(Math.min(range.to ?? nowMs, nowMs) / lengthMs) * lengthMs;
  const requestedStart =
    range.from === undefined ? newest - (range.limit - 1) * lengthMs : Math.ceil(range.from / lengthMs) * lengthMs;
  const oldest = Math.max(requestedStart, Math.ceil(historyStartMs / lengthMs) * lengthMs);
  const count = Math.min(range.limit, Math.max(0, Math.floor((newest - oldest) / lengthMs) + 1));
  const first = range.from !== undefined && range.to === undefined ? oldest : newest - (count - 1) * lengthMs;
  return Array.from({ length: count }, (_, i) => candleAt(symbol, first + i * lengthMs, lengthMs, nowMs));
}

export interface Trade {
  readonly id: number;
  readonly at: number;
  readonly price: number;
  readonly quantity: number;
  readonly isBuyerMaker: boolean;
}

/** Returns the trade with the given id. Trades are numbered consecutively from the Unix epoch. */
export function tradeById(symbol: string, id: number): Trade {
  const at = id * TRADE_INTERVAL_MS;
  return {
    id,
    at,
    price: priceAt(symbol, at),
    quantity: Number((0.1 + ((id * 7 + TRADING_SYMBOLS.indexOf(symbol)) % 10) / 10).toFixed(1)),
    isBuyerMaker: id % 2 === 0,
  };
}

/** Returns the id of the most recent trade. */
export const lastTradeId = (nowMs: number): number => Math.floor(nowMs / TRADE_INTERVAL_MS);

/** Returns the order book's levels, best price first, as strings like the real exchange. */
export function orderBookAt(
  symbol: string,
  levels: number,
  nowMs: number,
): { readonly bids: [string, string][]; readonly asks: [string, string][] } {
  const middle = priceAt(symbol, nowMs);
  const level =
    (side: 1 | -1) =>
    (i: number): [string, string] => [
      (middle * (1 + side * 0.0001 * (i + 1))).toFixed(pricePrecision(symbol)),
      (1 + i * 0.5).toFixed(2),
    ];
  const each = Array.from({ length: levels }, (_, i) => i);
  return { bids: each.map(level(-1)), asks: each.map(level(1)) };
}

/** Returns a symbol's simulated number of open contracts. */
export const openInterestAt = (symbol: string, nowMs: number): number =>
  Number((10_000 + 100 * Math.sin(nowMs / 600_000 + TRADING_SYMBOLS.indexOf(symbol))).toFixed(2));
/** Returns a symbol's simulated funding rate at a given time. */
export const fundingRateAt = (symbol: string, atMs: number): number =>
  Number((0.0001 * Math.cos(atMs / FUNDING_INTERVAL_MS + TRADING_SYMBOLS.indexOf(symbol))).toFixed(8));
/** Returns a symbol's index price, which is slightly below its mark price. */
export const indexPriceAt = (symbol: string, nowMs: number): number =>
  Number((priceAt(symbol, nowMs) * 0.9998).toFixed(pricePrecision(symbol)));
