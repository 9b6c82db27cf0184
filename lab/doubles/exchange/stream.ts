/** WebSocket market data: topics, frame formats and send intervals. README.md gives the source of each. */
import { DEFAULT_BEHAVIOR, type ExchangeBehavior } from "./behavior";
import { findCandleHistoryGap, type CandleSeriesKey } from "./history";
import { isInterval, openTimeAt } from "./intervals";
import {
  candleAt,
  formatPrice,
  formatQuantity,
  listTrades,
  orderBookAt,
  priceAt,
  tickerAt,
  TRADING_SYMBOLS,
} from "./market";

/** Bounds the frame that follows a long step of a simulated clock. */
const MAX_TRADES_PER_FRAME = 100;
const DEPTH_TOPIC = /^depth(5|10|20|50|100)(@(?:100|200|500|1000)ms)?$/;
/** Symbols whose depth is sent every 200 ms if the topic names an interval, whichever that is. */
const FAST_DEPTH_SYMBOLS = ["BTC-USDT", "ETH-USDT"];

/** A WebSocket topic that clients can subscribe to. */
export interface MarketDataTopic {
  readonly dataType: string;
  /** Returns the milliseconds between frames. They are due at multiples of it. */
  everyMs(behavior: ExchangeBehavior): number;
  /** Returns the frame for a given time. @param sinceMs time of the previous frame */
  message(atMs: number, behavior?: ExchangeBehavior, sinceMs?: number): object;
  /** Returns the frames to send at a given time: usually that one. */
  frames(atMs: number, behavior: ExchangeBehavior, sinceMs: number): object[];
}

/** Returns a frame's fields, except for `code` and `dataType`. */
type PayloadBuilder = (symbol: string, atMs: number, behavior: ExchangeBehavior, sinceMs: number) => object;

function createTopic(
  dataType: string,
  symbol: string,
  everyMs: number | "each trade",
  payload: PayloadBuilder,
): MarketDataTopic {
  const message: MarketDataTopic["message"] = (atMs, behavior = DEFAULT_BEHAVIOR, sinceMs = atMs) => ({
    code: 0,
    dataType,
    ...payload(symbol, atMs, behavior, sinceMs),
  });
  return {
    dataType,
    everyMs: ({ tradeIntervalMs }) => (everyMs === "each trade" ? tradeIntervalMs : everyMs),
    message,
    frames: (atMs, behavior, sinceMs) => [message(atMs, behavior, sinceMs)],
  };
}

const tradePayload: PayloadBuilder = (symbol, at, { tradeIntervalMs }, since) => {
  const count = Math.floor(at / tradeIntervalMs) - Math.floor(since / tradeIntervalMs);
  const trades = listTrades(symbol, Math.min(Math.max(count, 1), MAX_TRADES_PER_FRAME), at, tradeIntervalMs);
  return {
    data: trades.map((trade) => ({
      q: formatQuantity(trade.quantity),
      p: formatPrice(symbol, trade.price),
      T: trade.at,
      m: trade.isBuyerMaker,
      s: symbol,
    })),
  };
};

const tickerPayload: PayloadBuilder = (symbol, at, { tradeIntervalMs }) => {
  const ticker = tickerAt(symbol, at, tradeIntervalMs);
  return {
    data: {
      e: "24hTicker",
      E: at,
      s: symbol,
      p: ticker.priceChange,
      P: ticker.priceChangePercent,
      c: ticker.lastPrice,
      L: ticker.lastQty,
      h: ticker.highPrice,
      l: ticker.lowPrice,
      v: ticker.volume,
      q: ticker.quoteVolume,
      o: ticker.openPrice,
      // In the captures, both times are within a minute of `E`: `O` is not the start of the 24 hours.
      O: ticker.closeTime,
      C: ticker.closeTime,
      // Capitals are prices here, but quantities in the book ticker.
      A: ticker.askPrice,
      a: ticker.askQty,
      B: ticker.bidPrice,
      b: ticker.bidQty,
    },
  };
};

const markPricePayload: PayloadBuilder = (symbol, at) => ({
  data: { e: "markPriceUpdate", E: at, s: symbol, p: formatPrice(symbol, priceAt(symbol, at)) },
});

const lastPricePayload: PayloadBuilder = (symbol, at) => ({
  data: { e: "lastPriceUpdate", E: at, s: symbol, c: formatPrice(symbol, priceAt(symbol, at)) },
});

const bookTickerPayload: PayloadBuilder = (symbol, at) => {
  const { bids, asks } = orderBookAt(symbol, 1, at);
  const [[b, B], [a, A]] = [bids[0], asks[0]];
  return { data: { e: "bookTicker", u: Math.floor(at / 200), E: at, T: at, s: symbol, b, B, a, A } };
};

const depthPayload =
  (levels: number): PayloadBuilder =>
  (symbol, at) => {
    const { bids, asks } = orderBookAt(symbol, levels, at);
    return { ts: at, data: { bids, asks: asks.reverse() } };
  };

function createKlineTopic(dataType: string, series: CandleSeriesKey): MarketDataTopic {
  const { symbol, interval } = series;
  const payload = (openTime: number, at: number, { klineTime }: ExchangeBehavior): object => {
    const { open, high, low, close, volume, closeTime } = candleAt(symbol, openTime, interval, at);
    const [c, o, h, l] = [close, open, high, low].map((price) => formatPrice(symbol, price));
    const T = { open: openTime, close: closeTime, "last-millisecond": closeTime - 1 }[klineTime];
    return { s: symbol, data: [{ c, o, h, l, v: formatQuantity(volume), T }] };
  };
  return {
    ...createTopic(dataType, symbol, 1_000, (_, at, behavior) => payload(openTimeAt(interval, at), at, behavior)),
    frames(at, behavior, since) {
      const [previous, current] = [openTimeAt(interval, since), openTimeAt(interval, at)];
      return (behavior.closingKlineFrame && previous < current ? [previous, current] : [current])
        .filter((openTime) => !findCandleHistoryGap(series, openTime, behavior))
        .map((openTime) => ({ code: 0, dataType, ...payload(openTime, at, behavior) }));
    },
  };
}

const PARAMETERLESS_TOPICS = new Map<string, readonly [everyMs: number | "each trade", payload: PayloadBuilder]>([
  ["trade", ["each trade", tradePayload]],
  ["lastPrice", ["each trade", lastPricePayload]],
  ["ticker", [1_000, tickerPayload]],
  ["markPrice", [1_000, markPricePayload]],
  ["bookTicker", [200, bookTickerPayload]],
]);

/** Returns the topic for a data type such as "BTC-USDT@kline_1m", or undefined if it is unknown. */
export function parseTopic(dataType: string): MarketDataTopic | undefined {
  const [symbol] = dataType.split("@");
  if (!TRADING_SYMBOLS.includes(symbol)) return undefined;
  const kind = dataType.slice(symbol.length + 1);
  const depth = DEPTH_TOPIC.exec(kind);
  if (depth) {
    const everyMs = depth[2] && FAST_DEPTH_SYMBOLS.includes(symbol) ? 200 : 500;
    return createTopic(dataType, symbol, everyMs, depthPayload(Number(depth[1])));
  }
  const interval = /^kline_(.+)$/.exec(kind)?.[1] ?? "";
  if (isInterval(interval)) return createKlineTopic(dataType, { symbol, interval });
  const parameterless = PARAMETERLESS_TOPICS.get(kind);
  return parameterless && createTopic(dataType, symbol, ...parameterless);
}

/** Heartbeat that the worker double sends ten times a second, with its own monotonic timestamp. */
export interface WorkerHeartbeat {
  readonly kind: "tick";
  readonly instance: string;
  readonly job: string;
  readonly at: number;
}

/**
 * Parses a client message: {"id","reqType":"sub"|"unsub","dataType"}, a pong or a heartbeat. Returns undefined for
 * anything else.
 */
export function parseClientMessage(
  text: string,
):
  | { readonly id: string; readonly kind: "sub" | "unsub"; readonly dataType: string }
  | WorkerHeartbeat
  | "pong"
  | undefined {
  if (/^pong$/i.test(text)) return "pong";
  try {
    const { id, reqType, dataType, instance, job, at } = JSON.parse(text) as Record<string, unknown>;
    if ((reqType === "sub" || reqType === "unsub") && typeof dataType === "string")
      return { id: typeof id === "string" ? id : "", kind: reqType, dataType };
    if (reqType === "tick" && typeof instance === "string" && typeof job === "string" && typeof at === "number")
      return { kind: "tick", instance, job, at };
  } catch {
    return undefined;
  }
  return undefined;
}
