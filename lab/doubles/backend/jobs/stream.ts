/**
 * Subscribes to the exchange's WebSocket topics and converts messages to rows, like the app's
 * backend/src/services/bingx_market_data_ws.ts.
 */
import type { Feed } from "../../../../contracts/markets";
import { intervalToMs, toIsoTime } from "../feeds";
import { groupPairsBySymbol } from "../pairs";
import type { StoredRow } from "../store";

/** Value of `source` in rows received from the stream. */
export const WEBSOCKET_SOURCE_NAME = "bingx_ws";

export interface FeedRows {
  readonly feed: Feed;
  readonly rows: readonly StoredRow[];
}

/** Returns the WebSocket topics (`dataType`) to subscribe to for the pairs, once per symbol. */
export function subscriptionTopics(
  pairs: readonly string[],
  intervals: readonly string[],
  depthLevel: number,
): string[] {
  // The worker stores one order book a second, so it asks for no more. The exchange may send more anyway.
  return [...groupPairsBySymbol(pairs).keys()].flatMap((symbol) =>
    [
      "trade",
      "ticker",
      "markPrice",
      `depth${depthLevel}@1000ms`,
      ...intervals.map((interval) => `kline_${interval}`),
    ].map((kind) => `${symbol}@${kind}`),
  );
}

type StreamMessage = { readonly dataType?: string; readonly data?: unknown; readonly ts?: number };
type MessagePayload = Readonly<Record<string, string | number | boolean | undefined>>;

export class MarketStreamParser {
  private readonly pairs: ReadonlyMap<string, readonly string[]>;

  /** @param indexPrice returns a pair's last index price, which the stream does not carry */
  constructor(
    pairs: readonly string[],
    private readonly indexPrice: (pair: string) => number | undefined,
  ) {
    this.pairs = groupPairsBySymbol(pairs);
  }

  /**
   * Converts a message to rows for every pair that maps to its symbol. Returns undefined if it has no market data, and
   * for trades: the app drops the exchange's trade frames, which have no ids.
   * @param intervalLengths milliseconds of each candle interval, if they differ from `intervalToMs`
   */
  read(text: string, intervalLengths?: ReadonlyMap<string, number>): FeedRows | undefined {
    const message = JSON.parse(text) as StreamMessage;
    const [symbol, kind = ""] = (message.dataType ?? "").split("@");
    const pairs = this.pairs.get(symbol);
    if (!pairs || !message.data) return undefined;
    const arrived = kind.startsWith("kline_")
      ? parseCandles(kind.slice("kline_".length), message.data as MessagePayload[], intervalLengths)
      : this.parsePayload(kind, message.data as MessagePayload, message.ts);
    return (
      arrived && {
        feed: arrived.feed,
        rows: arrived.rows.flatMap((row) =>
          pairs.flatMap((pair) => this.addIndexPrice(arrived.feed, { pair, ...row, source: WEBSOCKET_SOURCE_NAME })),
        ),
      }
    );
  }

  private parsePayload(kind: string, data: MessagePayload, sentMs = Date.now()): FeedRows | undefined {
    const at = toIsoTime(Number(data.E ?? sentMs));
    if (kind === "ticker")
      return {
        feed: "ticker",
        rows: [
          { captured_at: at, last_price: Number(data.c), volume_24h: Number(data.v), price_change_24h: Number(data.p) },
        ],
      };
    if (kind === "markPrice") return { feed: "mark_index", rows: [{ captured_at: at, mark_price: Number(data.p) }] };
    if (kind.startsWith("depth"))
      return {
        feed: "orderbook",
        rows: [{ captured_at: at, depth_level: Number(kind.slice("depth".length)), bids: data.bids, asks: data.asks }],
      };
    return undefined;
  }

  /**
   * Adds the index price to a mark price row, or drops the row if that price is not known yet. Other rows are
   * unchanged.
   */
  private addIndexPrice(feed: Feed, row: StoredRow): StoredRow[] {
    if (feed !== "mark_index") return [row];
    const index_price = this.indexPrice(String(row.pair));
    return index_price === undefined ? [] : [{ ...row, index_price }];
  }
}

/**
 * Has the app's fault: `T` is read as the close time. The exchange sends the open time there, and no `t`, so a candle
 * lands on the previous row unless the preload has corrected the frame.
 */
function parseCandles(
  interval: string,
  data: readonly MessagePayload[],
  intervalLengths?: ReadonlyMap<string, number>,
): FeedRows {
  const lengthMs = intervalLengths?.get(interval) ?? intervalToMs(interval);
  const rows = data.map(({ t, T = t, o, h, l, c, v }) => ({
    interval,
    open_time: toIsoTime(Number(t ?? Number(T) - lengthMs)),
    close_time: toIsoTime(Number(T)),
    open: Number(o),
    high: Number(h),
    low: Number(l),
    close: Number(c),
    volume: Number(v),
    quote_volume: null,
  }));
  return { feed: "candles", rows };
}
