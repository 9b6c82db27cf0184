/**
 * Polls the feeds by REST, round-robin with one pair and feed per step, and catches up on data missed during downtime.
 */
import { FEED_NAMES, type Feed } from "../../../../contracts/markets";
import type { BingxClient } from "../bingx";
import { fetchCandleRows, fetchOlderFundingRows, findOldestFundingTime, intervalToMs, FEED_FETCHERS } from "../feeds";
import type { StoredRow, BackendStore } from "../store";

/** Number of stored candles in which a starting worker searches for gaps, in place of the app's gap monitor. */
const GAP_SEARCH_CANDLES = 60;
/** The app's gap monitor never fetches a single missing candle. */
const MIN_HEALED_CANDLES = 2;
/** Overlap between consecutive polls, so that trades which the exchange lists slightly late are not missed. */
const TRADE_OVERLAP_MS = 2_000;
/**
 * Upper estimate of the trade rate. The trades endpoint takes no start time, so a poll derives its `limit` from this
 * rate. The exchange double produces two trades per second.
 */
const TRADES_PER_SECOND = 5;
const MAX_TRADES_PER_POLL = 1_000;
/** Pause after a poll that found no older funding rate. It is the app's interval, since a response has 1,000 rows. */
const FUNDING_PAUSE_MS = 60_000;

interface PollStep {
  readonly feed: Feed;
  readonly pair: string;
  readonly interval: string;
}

export class RestFeedPoller {
  private readonly steps: readonly PollStep[];
  private next = 0;
  /** Time up to which trades are complete, by pair. */
  private readonly tradesUntil = new Map<string, number>();
  /** Open times of the stored candles that may have a gap after them, and of the newest, by pair and interval. */
  private readonly openTimes = new Map<string, Set<number>>();
  /** Time of the oldest stored funding rate, by pair. */
  private readonly oldestFunding = new Map<string, number | undefined>();
  private readonly fundingDue = new Map<string, number>();
  private prepared = false;

  /** @param backfill the value of BINGX_MARKET_DATA_BACKFILL */
  constructor(
    private readonly bingx: BingxClient,
    private readonly pairs: readonly string[],
    private readonly intervals: readonly string[],
    private readonly backfill: boolean,
    private readonly now: () => number,
  ) {
    // Poll index prices first: the stream lacks them, and streamed mark prices are dropped until they are known.
    const others = FEED_NAMES.filter((feed) => feed !== "mark_index");
    this.steps = [
      ...pairs.map((pair): PollStep => ({ feed: "mark_index", pair, interval: "" })),
      ...pairs.flatMap((pair) =>
        others.flatMap((feed) => (feed === "candles" ? intervals : [""]).map((interval) => ({ feed, pair, interval }))),
      ),
    ];
  }

  /**
   * Reads where the stored trades, candles and funding rates end, so that polling continues from there.
   * @throws Error if the store is unreachable; the call can be retried
   */
  async prepare(store: BackendStore): Promise<void> {
    for (const pair of this.pairs) {
      const trade = await store.query<string | null>("bingx_trades:latestTime", { pair });
      if (trade) this.tradesUntil.set(pair, Date.parse(trade));
      this.oldestFunding.set(pair, await findOldestFundingTime(store, pair));
      for (const interval of this.intervals) {
        const newest = { pair, interval, order: "desc", limit: GAP_SEARCH_CANDLES };
        this.recordCandles(await store.query<StoredRow[]>("bingx_candles:listByRange", newest));
      }
    }
    this.prepared = true;
  }

  /** Records candles as stored, so that no poll requests them again. */
  recordCandles(rows: readonly StoredRow[]): void {
    for (const { pair, interval, open_time } of rows) {
      const key = `${String(pair)}:${String(interval)}`;
      this.openTimes.set(key, (this.openTimes.get(key) ?? new Set<number>()).add(Date.parse(String(open_time))));
    }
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

  private read({ feed, pair, interval }: PollStep): Promise<readonly StoredRow[]> {
    if (feed === "candles") return this.readCandles(pair, interval);
    if (feed === "funding") return this.readFundingRates(pair);
    if (feed === "trades") return this.readTrades(pair);
    return FEED_FETCHERS[feed](this.bingx, pair, this.now());
  }

  /** Fetches the candles of the oldest gap, or else those after the newest stored one. None is ever read again. */
  private async readCandles(pair: string, interval: string): Promise<readonly StoredRow[]> {
    const lengthMs = intervalToMs(interval);
    const known = this.openTimes.get(`${pair}:${interval}`) ?? new Set();
    const times = [...known].sort((a, b) => a - b);
    const gap = times.findIndex((time, at) => Math.round((times[at + 1] - time) / lengthMs) > MIN_HEALED_CANDLES);
    const last = times.at(gap);
    const rows = await fetchCandleRows(this.bingx, pair, interval, {
      ...(last !== undefined && { startTime: last + lengthMs }),
      ...(gap >= 0 && { endTime: times[gap + 1] - lengthMs }),
    });
    // A gap that the exchange cannot fill is forgotten too, or it would hold back newer candles for good.
    for (const time of times.slice(0, gap >= 0 && rows.length === 0 ? gap + 1 : gap)) known.delete(time);
    this.recordCandles(rows);
    return rows;
  }

  private async readFundingRates(pair: string): Promise<readonly StoredRow[]> {
    const now = this.now();
    if (now < (this.fundingDue.get(pair) ?? 0)) return [];
    const { rows, continuesBeforeMs } = this.backfill
      ? await fetchOlderFundingRows(this.bingx, pair, this.oldestFunding.get(pair), now)
      : { rows: await FEED_FETCHERS.funding(this.bingx, pair, now) };
    if (continuesBeforeMs === undefined) this.fundingDue.set(pair, now + FUNDING_PAUSE_MS);
    else this.oldestFunding.set(pair, continuesBeforeMs);
    return rows;
  }

  private async readTrades(pair: string): Promise<readonly StoredRow[]> {
    const now = this.now();
    const from = (this.tradesUntil.get(pair) ?? now) - TRADE_OVERLAP_MS;
    const limit = Math.min(MAX_TRADES_PER_POLL, Math.ceil(((now - from) / 1_000) * TRADES_PER_SECOND));
    const rows = await FEED_FETCHERS.trades(this.bingx, pair, now, limit);
    this.tradesUntil.set(pair, now);
    return rows.filter((row) => Date.parse(String(row.executed_at)) > from);
  }
}
