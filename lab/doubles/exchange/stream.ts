/** WebSocket market data: topics, message formats and send intervals. */
import {
  orderBookAt,
  candleAt,
  parseCandleIntervalMs,
  lastTradeId,
  priceAt,
  TRADING_SYMBOLS,
  tradeById,
  TRADE_INTERVAL_MS,
} from "./market";

/** Send interval of continuously changing data, short enough to reveal a gap of 100 ms. */
const FAST_TOPIC_INTERVAL_MS = 100;
/** Send interval of the ticker and the mark price, of which a worker stores only the newest at each flush. */
const STATE_TOPIC_INTERVAL_MS = 500;
/** Send interval of the current candle. A shorter one would only repeat data. */
const CANDLE_TOPIC_INTERVAL_MS = 1_000;
/** The exchange pings each client every five seconds. */
export const PING_INTERVAL_MS = 5_000;

/** A WebSocket topic that clients can subscribe to. */
export interface MarketDataTopic {
  readonly dataType: string;
  /** Milliseconds between messages. They are sent to all subscribers at multiples of this interval. */
  readonly everyMs: number;
  /** Returns the topic's message for a given time. */
  readonly message: (atMs: number) => object;
}

type PayloadBuilder = (symbol: string, atMs: number) => unknown;

function createTopic(dataType: string, symbol: string, everyMs: number, data: PayloadBuilder): MarketDataTopic {
  return {
    dataType,
    everyMs,
    message: (atMs) => ({ code: 0, dataType, data: data(symbol, atMs), timestamp: atMs, ts: atMs }),
  };
}

const tradeData: PayloadBuilder = (symbol, at) => {
  const { id, at: T, price, quantity, isBuyerMaker } = tradeById(symbol, lastTradeId(at));
  return { t: String(id), T, E: at, s: symbol, p: String(price), q: String(quantity), m: isBuyerMaker };
};
const tickerData: PayloadBuilder = (symbol, at) => ({
  e: "24hTicker",
  E: at,
  s: symbol,
  c: String(priceAt(symbol, at)),
  p: String(priceAt(symbol, at) - priceAt(symbol, at - 86_400_000)),
  v: "172800",
});
const markPriceData: PayloadBuilder = (symbol, at) => ({
  e: "markPriceUpdate",
  E: at,
  s: symbol,
  p: String(priceAt(symbol, at)),
});
const lastPriceData: PayloadBuilder = (symbol, at) => ({
  e: "lastPriceUpdate",
  E: at,
  s: symbol,
  p: String(priceAt(symbol, at)),
});
const bookTickerData: PayloadBuilder = (symbol, at) => {
  const {
    bids: [[b, B]],
    asks: [[a, A]],
  } = orderBookAt(symbol, 1, at);
  return { e: "bookTicker", E: at, s: symbol, b, B, a, A };
};
const depthData =
  (levels: number): PayloadBuilder =>
  (symbol, at) => ({ ...orderBookAt(symbol, levels, at), timestamp: at });
const klineData =
  (lengthMs: number): PayloadBuilder =>
  (symbol, at) => {
    const candle = candleAt(symbol, Math.floor(at / lengthMs) * lengthMs, lengthMs, at);
    return [
      {
        t: candle.openTime,
        T: candle.closeTime,
        o: String(candle.open),
        h: String(candle.high),
        l: String(candle.low),
        c: String(candle.close),
        v: String(candle.volume),
      },
    ];
  };

const DEPTH_LEVELS = [5, 10, 20, 50, 100];

/** Returns the topic for a data type such as "BTC-USDT@kline_1m", or undefined if it is unknown. */
export function parseTopic(dataType: string): MarketDataTopic | undefined {
  const [symbol, kind, speed] = dataType.split("@");
  if (!TRADING_SYMBOLS.includes(symbol) || !kind) return undefined;
  const depth = /^depth(\d+)$/.exec(kind);
  if (depth && DEPTH_LEVELS.includes(Number(depth[1]))) {
    const every = speed === undefined ? FAST_TOPIC_INTERVAL_MS : Number(/^(\d+)ms$/.exec(speed)?.[1]);
    return every >= FAST_TOPIC_INTERVAL_MS
      ? createTopic(dataType, symbol, every, depthData(Number(depth[1])))
      : undefined;
  }
  if (speed !== undefined) return undefined;
  const kline = /^kline_(.+)$/.exec(kind);
  const length = kline ? parseCandleIntervalMs(kline[1]) : undefined;
  if (length) return createTopic(dataType, symbol, CANDLE_TOPIC_INTERVAL_MS, klineData(length));
  const simple = PARAMETERLESS_TOPICS[kind];
  return simple && createTopic(dataType, symbol, simple.everyMs, simple.data);
}

const PARAMETERLESS_TOPICS: Readonly<
  Record<string, { readonly everyMs: number; readonly data: PayloadBuilder } | undefined>
> = {
  trade: { everyMs: TRADE_INTERVAL_MS, data: tradeData },
  ticker: { everyMs: STATE_TOPIC_INTERVAL_MS, data: tickerData },
  markPrice: { everyMs: STATE_TOPIC_INTERVAL_MS, data: markPriceData },
  lastPrice: { everyMs: FAST_TOPIC_INTERVAL_MS, data: lastPriceData },
  bookTicker: { everyMs: FAST_TOPIC_INTERVAL_MS, data: bookTickerData },
};

/** Interval at which the server checks for due messages. It equals the interval of the fastest topic. */
export const PUBLISH_INTERVAL_MS = FAST_TOPIC_INTERVAL_MS;

/**
 * Returns the times in (lastMs, nowMs] at which a topic's messages are due: up to 100 for a trade topic, and only the
 * newest for any other topic.
 */
export function listDueMessageTimes({ everyMs, dataType }: MarketDataTopic, lastMs: number, nowMs: number): number[] {
  const newest = Math.floor(nowMs / everyMs) * everyMs;
  if (newest <= lastMs) return [];
  if (!dataType.endsWith("@trade")) return [newest];
  const missed = Math.min(100, Math.ceil((newest - lastMs) / everyMs));
  return Array.from({ length: missed }, (_, i) => newest - (missed - 1 - i) * everyMs).filter((at) => at > lastMs);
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
