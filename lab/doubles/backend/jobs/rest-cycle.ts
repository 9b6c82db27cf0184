/**
 * Polls the feeds by REST, round-robin with one pair and feed per step, and catches up on data missed during downtime.
 */
import { FEED_NAMES, type Feed } from "../../../../contracts/markets";
import type { BingxClient } from "../bingx";
import { fetchCandleRows, intervalToMs, FEED_FETCHERS } from "../feeds";
import type { StoredRow, BackendStore } from "../store";

/** Number of extra candles to poll, so that REST overlaps with the stream. */
const CANDLE_OVERLAP = 2;
const MAX_CANDLES_PER_POLL = 500;
/**
 * Number of stored candles to search for a gap. A worker that a killed worker's run blocks from polling, for 30 minutes
 * by default, streams new candles without fetching the missed ones. In the app, the gap monitor fetches those.
 */
const GAP_SEARCH_CANDLES = 60;
/** Overlap between consecutive polls, so that trades which the exchange lists slightly late are not missed. */
const TRADE_OVERLAP_MS = 2_000;
/**
 * Upper estimate of the trade rate. The trades endpoint takes no start time, so a poll derives its `limit` from this
 * rate. The exchange double produces two trades per second.
 */
const TRADES_PER_SECOND = 5;
const MAX_TRADES_PER_POLL = 1_000;
const FUNDING_RATES_PER_POLL = 3;

interface PollStep {
  readonly feed: Feed;
  readonly pair: string;
  readonly interval: string;
}

export class RestFeedPoller {
  private readonly steps: readonly PollStep[];
  private next = 0;
  /** Time up to which data is known to be complete, by pair (trades) or by pair and interval (candles). */
  private readonly caughtUp = new Map<string, number>();
  private prepared = false;

  constructor(
    private readonly bingx: BingxClient,
    private readonly pairs: readonly string[],
    private readonly intervals: readonly string[],
    private readonly now: () => number,
  ) {
    // Poll index prices first: the stream lacks them, and streamed mark prices are dropped until they are known.
    const order: readonly Feed[] = ["mark_index", ...FEED_NAMES.filter((feed) => feed !== "mark_index")];
    this.steps = order.flatMap((feed) =>
      pairs.flatMap((pair) => (feed === "candles" ? intervals : [""]).map((interval) => ({ feed, pair, interval }))),
    );
  }

  /**
   * Reads up to when the stored trades and candles are complete, so that polling catches up from there. Must be called
   * before the worker's first write, because new rows would hide the gap left by downtime.
   * @throws Error if the store is unreachable; the call can be retried
   */
  async prepare(store: BackendStore): Promise<void> {
    const known = new Map<string, number>();
    for (const pair of this.pairs) {
      const trade = await store.query<string | null>("bingx_trades:latestTime", { pair });
      if (trade) known.set(pair, Date.parse(trade));
      for (const interval of this.intervals) {
        const candles = await store.query<StoredRow[]>("bingx_candles:listByRange", {
          pair,
          interval,
          order: "desc",
          limit: GAP_SEARCH_CANDLES,
        });
        const times = candles.map(({ open_time }) => Date.parse(String(open_time))).reverse();
        const completeUntil = times.find((time) => !times.includes(time + intervalToMs(interval)));
        if (completeUntil !== undefined) known.set(`${pair}:${interval}`, completeUntil);
      }
    }
    for (const [key, ms] of known) this.caughtUp.set(key, ms);
    this.prepared = true;
  }

  /** Number of steps in a full cycle over all pairs and feeds. */
  get length(): number {
    return this.steps.length;
  }

  /**
   * Polls the next pair and feed. Returns no rows until `prepare` has succeeded.
   * @throws Error if the exchange is unreachable
   */
  async step(): Promise<{ readonly feed: Feed; readonly rows: readonly StoredRow[] }> {
    const step = this.steps[this.next];
    if (!this.prepared) return { feed: step.feed, rows: [] };
    this.next = (this.next + 1) % this.steps.length;
    return { feed: step.feed, rows: await this.read(step) };
  }

  private async read({ feed, pair, interval }: PollStep): Promise<readonly StoredRow[]> {
    const now = this.now();
    if (feed === "candles") {
      const key = `${pair}:${interval}`;
      const from = this.caughtUp.get(key) ?? now;
      const missed = Math.ceil((now - from) / intervalToMs(interval));
      const rows = await fetchCandleRows(this.bingx, pair, interval, {
        limit: Math.min(MAX_CANDLES_PER_POLL, missed + CANDLE_OVERLAP),
      });
      this.caughtUp.set(key, now);
      return rows;
    }
    if (feed === "funding") return FEED_FETCHERS.funding(this.bingx, pair, FUNDING_RATES_PER_POLL);
    if (feed !== "trades") return FEED_FETCHERS[feed](this.bingx, pair);
    const from = (this.caughtUp.get(pair) ?? now) - TRADE_OVERLAP_MS;
    const rows = await FEED_FETCHERS.trades(
      this.bingx,
      pair,
      Math.min(MAX_TRADES_PER_POLL, Math.ceil(((now - from) / 1_000) * TRADES_PER_SECOND)),
    );
    this.caughtUp.set(pair, now);
    return rows.filter((row) => Date.parse(String(row.executed_at)) > from);
  }
}
