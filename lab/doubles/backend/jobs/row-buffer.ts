/**
 * Buffer of rows to be written. As in the app, it keeps every trade and candle, and only the newest row of snapshot
 * feeds. It keeps the first streamed order book of each second, so that two workers write detectable duplicates.
 */
import { FEED_NAMES, type Feed } from "../../../../contracts/markets";
import type { StoredRow } from "../store";
import { WEBSOCKET_SOURCE_NAME } from "./stream";

/** Deduplication key of a row, by feed. Feeds not listed keep only the newest row of each pair. */
const DEDUPLICATION_KEYS: Readonly<Partial<Record<Feed, (row: StoredRow) => string>>> = {
  candles: (row) => `${String(row.pair)}:${String(row.interval)}:${String(row.open_time)}`,
  trades: (row) => `${String(row.pair)}:${String(row.trade_id)}`,
  funding: (row) => `${String(row.pair)}:${String(row.funding_time)}`,
  orderbook: (row) => `${String(row.pair)}:${String(row.captured_at)}`,
};
const deduplicationKey = (feed: Feed, row: StoredRow): string => DEDUPLICATION_KEYS[feed]?.(row) ?? String(row.pair);
/**
 * Buffer limit per feed: 45 minutes of trades. Beyond it the oldest rows are dropped, and REST refetches those still
 * available.
 */
const MAX_BUFFERED_ROWS = 50_000;
/** Maximum number of rows per mutation. */
const ROWS_PER_MUTATION = 1_000;

export class RowBuffer {
  /** Epoch second of the last streamed order book, by pair. */
  private readonly lastOrderBookSecond = new Map<string, number>();
  private readonly waiting = new Map<Feed, Map<string, StoredRow>>(FEED_NAMES.map((feed) => [feed, new Map()]));

  /** Buffers rows. A row replaces a buffered row with the same key. */
  add(feed: Feed, rows: readonly StoredRow[]): void {
    const waiting = this.waiting.get(feed)!;
    for (const row of rows)
      if (feed !== "orderbook" || this.admitOrderBook(row)) waiting.set(deduplicationKey(feed, row), row);
    while (waiting.size > MAX_BUFFERED_ROWS) waiting.delete(waiting.keys().next().value as string);
  }

  private admitOrderBook({ pair, captured_at, source }: StoredRow): boolean {
    if (source !== WEBSOCKET_SOURCE_NAME) return true;
    const second = Math.floor(Date.parse(String(captured_at)) / 1_000);
    if (second <= (this.lastOrderBookSecond.get(String(pair)) ?? 0)) return false;
    this.lastOrderBookSecond.set(String(pair), second);
    return true;
  }

  /** Empties the buffer and returns its rows, in chunks that each fit one mutation. */
  drain(): { readonly feed: Feed; readonly rows: readonly StoredRow[] }[] {
    return FEED_NAMES.flatMap((feed) => {
      const waiting = this.waiting.get(feed)!;
      const rows = [...waiting.values()];
      waiting.clear();
      return Array.from({ length: Math.ceil(rows.length / ROWS_PER_MUTATION) }, (_, i) => ({
        feed,
        rows: rows.slice(i * ROWS_PER_MUTATION, (i + 1) * ROWS_PER_MUTATION),
      }));
    });
  }

  /**
   * Requeues rows after a failed write, unless a newer row with the same key is buffered. Order books are dropped: the
   * write may have succeeded, and a duplicate would look like a second worker.
   */
  requeue(feed: Feed, rows: readonly StoredRow[]): void {
    if (feed === "orderbook") return;
    const waiting = this.waiting.get(feed)!;
    for (const row of rows)
      if (!waiting.has(deduplicationKey(feed, row))) waiting.set(deduplicationKey(feed, row), row);
  }
}
