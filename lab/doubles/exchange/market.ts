/**
 * Symbols and simulated market data of the exchange double. All data is a function of time, so two readers always
 * agree.
 */
import { allPairs, DEFAULT_CATALOG } from "../../../contracts/markets";
import { exchangeSymbol } from "../backend/pairs";
import { DAY_MS, HOUR_MS, openTimeAt, type Interval } from "./intervals";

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

/** Default interval between simulated trades. Their ids are consecutive, so a missing trade is detectable. */
export const TRADE_INTERVAL_MS = 500;
/** Start of the market's history, which ensures that a backfill terminates. */
export const HISTORY_START_MS = Date.UTC(2021, 0, 1);
/** Interval between the funding settlements of most symbols. */
export const FUNDING_INTERVAL_MS = 8 * HOUR_MS;
export const QUANTITY_PRECISION = 3;

export const fundingIntervalMs = (symbol: string): number =>
  symbol === "PAXG-USDT" ? 4 * HOUR_MS : FUNDING_INTERVAL_MS;

/** Decimal places of a symbol's price: about six significant digits. */
export function pricePrecision(symbol: string): number {
  return Math.max(2, 5 - Math.floor(Math.log10(BASE_PRICES[symbol] ?? 1)));
}

/** BingX sends prices and quantities as strings with a fixed number of decimal places. */
export const formatPrice = (symbol: string, price: number): string => price.toFixed(pricePrecision(symbol));
export const formatQuantity = (quantity: number): string => quantity.toFixed(QUANTITY_PRECISION);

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
 * Returns the volume traded since the Unix epoch. It always grows, at a varying rate, so a candle that is shifted or
 * cut short has the wrong volume.
 */
function totalVolumeAt(symbol: string, atMs: number): number {
  const phase = TRADING_SYMBOLS.indexOf(symbol);
  return atMs / 500 + 40 * Math.sin(atMs / 47_000 + phase) + 5_000 * Math.sin(atMs / 9_000_000 + phase);
}

/** Summarizes the market from `openTime` to `closeTime`, as far as it has happened by `nowMs`. */
function summarize(symbol: string, openTime: number, closeTime: number, nowMs: number): Candle {
  const end = Math.min(closeTime, Math.max(nowMs, openTime));
  const prices = [0, 1, 2, 3, 4, 5].map((fifths) =>
    priceAt(symbol, Math.min(end, openTime + (fifths * (closeTime - openTime)) / 5)),
  );
  return {
    openTime,
    closeTime,
    open: prices[0],
    high: Math.max(...prices),
    low: Math.min(...prices),
    close: prices[prices.length - 1],
    volume: Number(formatQuantity(totalVolumeAt(symbol, end) - totalVolumeAt(symbol, openTime))),
  };
}

/**
 * Returns the candle that opens at `openTime`, at the previous candle's close. An unfinished candle extends to `nowMs`.
 */
export const candleAt = (symbol: string, openTime: number, interval: Interval, nowMs: number): Candle =>
  summarize(symbol, openTime, openTimeAt(interval, openTime, 1), nowMs);

export interface Trade {
  readonly id: number;
  readonly at: number;
  readonly price: number;
  readonly quantity: number;
  readonly isBuyerMaker: boolean;
}

/** Returns the `count` most recent trades, newest first. Trades are numbered consecutively from the Unix epoch. */
export function listTrades(symbol: string, count: number, nowMs: number, intervalMs: number): Trade[] {
  return Array.from({ length: count }, (_, age) => {
    const id = Math.floor(nowMs / intervalMs) - age;
    return {
      id,
      at: id * intervalMs,
      price: priceAt(symbol, id * intervalMs),
      quantity: (1 + ((id * 7 + TRADING_SYMBOLS.indexOf(symbol)) % 10)) / 10,
      isBuyerMaker: id % 2 === 0,
    };
  });
}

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
      formatPrice(symbol, middle * (1 + side * 0.0001 * (i + 1))),
      formatQuantity(1 + i * 0.5),
    ];
  const each = Array.from({ length: levels }, (_, i) => i);
  return { bids: each.map(level(-1)), asks: each.map(level(1)) };
}

export interface Ticker {
  readonly symbol: string;
  readonly priceChange: string;
  readonly priceChangePercent: string;
  readonly lastPrice: string;
  readonly lastQty: string;
  readonly highPrice: string;
  readonly lowPrice: string;
  readonly volume: string;
  readonly quoteVolume: string;
  readonly openPrice: string;
  readonly openTime: number;
  readonly closeTime: number;
  readonly askPrice: string;
  readonly askQty: string;
  readonly bidPrice: string;
  readonly bidQty: string;
}

/** Returns the statistics of the last 24 hours, with the field names of BingX's REST API. */
export function tickerAt(symbol: string, nowMs: number, tradeIntervalMs: number): Ticker {
  const closeTime = nowMs - (nowMs % 1_000);
  const { openTime, open, high, low, close, volume } = summarize(symbol, closeTime - DAY_MS, closeTime, nowMs);
  const { bids, asks } = orderBookAt(symbol, 1, closeTime);
  return {
    symbol,
    priceChange: formatPrice(symbol, close - open),
    priceChangePercent: ((close / open - 1) * 100).toFixed(2),
    lastPrice: formatPrice(symbol, close),
    lastQty: formatQuantity(listTrades(symbol, 1, closeTime, tradeIntervalMs)[0].quantity),
    highPrice: formatPrice(symbol, high),
    lowPrice: formatPrice(symbol, low),
    volume: formatQuantity(volume),
    quoteVolume: ((volume * (high + low)) / 2).toFixed(2),
    openPrice: formatPrice(symbol, open),
    openTime,
    closeTime,
    askPrice: asks[0][0],
    askQty: asks[0][1],
    bidPrice: bids[0][0],
    bidQty: bids[0][1],
  };
}

/** Returns the value of a symbol's open contracts in USDT. */
export const openInterestAt = (symbol: string, nowMs: number): number =>
  priceAt(symbol, nowMs) * (10_000 + 100 * Math.sin(nowMs / 600_000 + TRADING_SYMBOLS.indexOf(symbol)));
/** Returns a symbol's simulated funding rate at a given time. */
export const fundingRateAt = (symbol: string, atMs: number): number =>
  Number((0.0001 * Math.cos(atMs / FUNDING_INTERVAL_MS + TRADING_SYMBOLS.indexOf(symbol))).toFixed(8));
/** Returns a symbol's index price, which is slightly below its mark price. */
export const indexPriceAt = (symbol: string, nowMs: number): number =>
  Number((priceAt(symbol, nowMs) * 0.9998).toFixed(pricePrecision(symbol)));
