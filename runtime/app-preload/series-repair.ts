/**
 * Repairs one series of candles from the exchange, in batches ("pages") of CANDLES_PER_REPAIR_BATCH. A row that was polled well
 * after its candle closed counts as final and is not fetched again, so no progress needs to be saved across restarts.
 */
import { candleCloseTime, DAY_MS, intervalMs } from "../../contracts/candle-interval";
import type { AppMarketDataFunctions, CandleSeries } from "./app-functions";
import {
  CANDLES_PER_REPAIR_BATCH,
  findCandleGaps,
  formatCandle,
  matchesStoredCandle,
  wasWrittenFromWebSocket,
  readCandles,
  readOldestCandleOpenTime,
  readCandleWriteTimes,
  storeCandles,
  type CandleOpenTimeRange,
  type StoredCandles,
} from "./candle-rows";
import { CANDLE_FINALIZATION_DELAY_MS, type ExchangeCandle, type ExchangeClient } from "./exchange-client";
import { isPossibleCandle, isPriceJump } from "./plausibility";
import { HOUR_MS, MINUTE_MS, sleepUnref, toIso } from "./time";

/** How long a candle is refetched after its close, because a write delayed by an outage may still overwrite it. */
const OVERLAP_MS = 30 * MINUTE_MS;
/** How far back the hourly search for missing candles reaches. It covers the default `coverage.history`. */
const GAP_SEARCH_MS = 35 * DAY_MS;
/** Pause between two batches of candles, so that the repair does not monopolize the app's two database connections. */
const READ_PAUSE_MS = 20;
/** Pause before rejected candles are requested again. A price jump that the exchange still serves then is stored. */
const REJECTION_RETRY_MS = HOUR_MS;

/** The parts of a page of candles that cannot be repaired, because the exchange has no data for them. */
export interface UnrepairableCandleRanges {
  holes: CandleOpenTimeRange[];
  /** Time range and count of the stored candles that may be wrong, but that the exchange does not return. */
  unserved?: CandleOpenTimeRange & { rows: number };
}

/** The candles of one page whose values from the exchange were not stored. */
export interface RejectedCandles extends CandleOpenTimeRange {
  rows: number;
  /** The values of the first one. */
  example: string;
  /** Since when the exchange has served a price jump in this page, in epoch milliseconds. */
  jumpSince?: number;
}

export class CandleSeriesRepairer {
  /** The candle ranges that the exchange has no data to repair, by batch (page) number. Other batches are omitted. */
  readonly findings = new Map<number, UnrepairableCandleRanges>();
  /** The rejected candles by page number, in the order in which the pages are retried. */
  readonly rejections = new Map<number, RejectedCandles>();
  repairedRows = 0;
  private retryAt = 0;
  private readonly length: number;
  private oldest: number | undefined;
  /** When the recent candles were last fetched. */
  private fetchedAt: number | undefined;
  /** The close time of the newest candle that was fetched. */
  private newestClose = 0;
  private readonly firstPage: number;
  /** Next batch (page) of candles for the gap search and for the full history scan. Both move backwards in time. */
  private readonly next: { gaps: number; history: number };
  private gapSearchAt = 0;

  constructor(
    readonly series: CandleSeries,
    private readonly app: AppMarketDataFunctions,
    private readonly exchange: ExchangeClient,
  ) {
    this.length = intervalMs(series.interval);
    this.firstPage = this.findPage(Date.now());
    this.next = { gaps: this.firstPage, history: this.firstPage };
  }

  /** Returns the number of batches (pages) in the stored candle history, and how many of them are left to check. */
  countPages(): { total: number; left: number } {
    const last = this.oldest === undefined ? Infinity : this.findPage(this.oldest);
    return { total: Math.max(0, this.firstPage - last + 1), left: Math.max(0, this.next.history - last + 1) };
  }

  /**
   * Fetches the candles that closed since the last call, because the app stores candles while they are still open, and
   * never refetches them.
   */
  async repairRecent(): Promise<void> {
    const now = Date.now();
    await this.trackOldest(now);
    if (this.oldest === undefined) return;
    const closedAfter = (this.fetchedAt ?? now) - OVERLAP_MS;
    const isIdle = this.newestClose < closedAfter && now < candleCloseTime(this.newestClose, this.series.interval);
    if (!isIdle)
      for (let page = this.findPage(closedAfter - 1.1 * this.length); page <= this.findPage(now); page++)
        // On the first call, refetch every candle of the batch: it is unknown when the previous worker stopped.
        await this.repairPage(page, { closedAfter: this.fetchedAt === undefined ? 0 : closedAfter });
    this.fetchedAt = now;
  }

  /**
   * Repairs the next batch of candles. `search` is "gaps" to fetch missing ones, or "history" to recheck stored ones
   * too.
   * @returns false if no batch is left
   */
  async repairNextPage(search: "gaps" | "history"): Promise<boolean> {
    if (this.oldest === undefined) return false;
    if (search === "history" && this.rejections.size > 0 && Date.now() >= this.retryAt) {
      const [page] = this.rejections.keys();
      await this.repairPage(page, {});
      // While retries succeed, the next page follows at once. Otherwise a series costs one request per pause.
      if (this.rejections.has(page)) this.retryAt = Date.now() + REJECTION_RETRY_MS;
      return true;
    }
    const end = search === "gaps" ? Math.max(this.oldest, Date.now() - GAP_SEARCH_MS) : this.oldest;
    if (this.next[search] < this.findPage(end)) return false;
    await this.repairPage(this.next[search], { onlyIfGap: search === "gaps" });
    this.next[search] -= 1;
    await sleepUnref(READ_PAUSE_MS);
    return true;
  }

  /** Extends the gap search and the history scan to newly backfilled candles, and restarts the gap search hourly. */
  private async trackOldest(now: number): Promise<void> {
    const previous = this.oldest;
    this.oldest = await readOldestCandleOpenTime(this.app, this.series);
    if (previous !== undefined && this.oldest !== previous)
      for (const search of ["gaps", "history"] as const)
        this.next[search] = Math.max(this.next[search], this.findPage(previous));
    const isSearching = this.next.gaps >= this.findPage(Math.max(this.oldest ?? 0, now - GAP_SEARCH_MS));
    if (!isSearching && now - this.gapSearchAt < HOUR_MS) return;
    if (!isSearching) this.next.gaps = this.findPage(now);
    this.gapSearchAt = now;
  }

  private findPage(time: number): number {
    return Math.floor(time / (CANDLES_PER_REPAIR_BATCH * this.length));
  }

  /** Repairs one batch of candles. @param options `closedAfter` forces a refetch of all that closed after that time. */
  private async repairPage(page: number, { closedAfter = Infinity, onlyIfGap = false }): Promise<void> {
    const { app, series, length } = this;
    const closeOf = (open: number): number => candleCloseTime(open, series.interval);
    const closedBy = Date.now() - CANDLE_FINALIZATION_DELAY_MS;
    const bound = (index: number): number => Math.floor(index * CANDLES_PER_REPAIR_BATCH * length);
    const span = { from: Math.max(bound(page), this.oldest!), to: bound(page + 1) };
    // Add a day for monthly candles, because a month can be longer than the average that `length` holds.
    const longest = series.interval.endsWith("M") ? length + DAY_MS : length;
    const closedSpan = { from: span.from, to: Math.min(span.to, Math.floor(closedBy - longest)) };
    const stored = await readCandles(app, series, span);
    const closed = [...stored.keys()].filter((time) => closeOf(time) <= closedBy);
    const gaps = findCandleGaps(stored.keys(), series.interval, closedSpan);
    if (onlyIfGap && gaps.length === 0) return;
    const writeTimes = await readCandleWriteTimes(app, series, stored);
    const isFinal = (time: number): boolean =>
      !wasWrittenFromWebSocket(stored.get(time)) && (writeTimes.get(time) ?? 0) >= closeOf(time) + OVERLAP_MS;
    // Recheck a candle from a REST poll only once OVERLAP_MS has passed since its close. Until then, `repairRecent`
    // refetches it anyway.
    const isDue = (time: number): boolean =>
      (stored.has(time) && !isPossibleCandle(stored.get(time)!)) ||
      wasWrittenFromWebSocket(stored.get(time)) ||
      (!isFinal(time) && closeOf(time) + OVERLAP_MS <= closedBy + CANDLE_FINALIZATION_DELAY_MS);
    const suspects = closed.filter((time) => isDue(time) || closeOf(time) > closedAfter);
    // Also refetch the candle before a gap, which was probably still open when the worker stopped.
    const beforeGaps = gaps.map((gap) => Math.floor(gap.from - longest));
    const from = Math.max(span.from, Math.min(...suspects, ...beforeGaps, this.rejections.get(page)?.from ?? Infinity));
    const served =
      from === Infinity
        ? []
        : await this.exchange.listClosedCandles(app.toBingxSymbol(series.pair), series.interval, from, span.to);
    const accepted = this.screen(page, served, stored);
    const wrong = accepted.filter((candle) => !matchesStoredCandle(candle, stored));
    // Also rewrite rechecked candles that match the exchange's, so that their write time marks them as verified.
    const rewritten = accepted.filter((candle) => wrong.includes(candle) || isDue(candle.time));
    await storeCandles(app, series, rewritten);
    await this.verify(wrong);

    const servedTimes = new Set(served.map(({ time }) => time));
    this.newestClose = Math.max(this.newestClose, ...[...servedTimes].map(closeOf));
    const holes = findCandleGaps(new Set([...stored.keys(), ...servedTimes]), series.interval, closedSpan);
    const rows = closed.filter((time) => isDue(time) && !servedTimes.has(time));
    const unserved = rows.length > 0 ? { from: rows[0], to: closeOf(rows.at(-1)!), rows: rows.length } : undefined;
    if (holes.length > 0 || unserved) this.findings.set(page, { holes, unserved });
    else this.findings.delete(page);
  }

  /** Returns the candles of a page that may be stored, and records the others in `rejections`. */
  private screen(page: number, served: ExchangeCandle[], stored: StoredCandles): ExchangeCandle[] {
    const now = Date.now();
    const jumps = served.filter((candle) => isPossibleCandle(candle) && isPriceJump(candle, stored.get(candle.time)));
    const jumpSince = this.rejections.get(page)?.jumpSince ?? now;
    const unconfirmed = now - jumpSince < REJECTION_RETRY_MS ? jumps : [];
    const rejected = served.filter((candle) => !isPossibleCandle(candle) || unconfirmed.includes(candle));
    if (this.rejections.size === 0) this.retryAt = now + REJECTION_RETRY_MS;
    this.rejections.delete(page);
    if (rejected.length > 0)
      this.rejections.set(page, {
        from: rejected[0].time,
        to: candleCloseTime(rejected.at(-1)!.time, this.series.interval),
        rows: rejected.length,
        example: formatCandle(rejected[0]),
        ...(unconfirmed.length > 0 && { jumpSince }),
      });
    return served.filter((candle) => !rejected.includes(candle));
  }

  /**
   * Checks that the app stored the repaired candles, and counts them. Tolerates a mismatch in the newest candles, which
   * the app's WebSocket handler may overwrite with wrong values. MarketDataSpotChecker reports that case.
   */
  private async verify(candles: ExchangeCandle[]): Promise<void> {
    if (candles.length === 0) return;
    const stored = await readCandles(this.app, this.series, { from: candles[0].time, to: candles.at(-1)!.time + 1 });
    const failed = candles.filter((candle) => !matchesStoredCandle(candle, stored));
    this.repairedRows += candles.length - failed.length;
    if (failed.length > 0 && failed[0].time < Date.now() - 2.1 * this.length - MINUTE_MS)
      throw new Error(`the app did not store the exchange's candle of ${toIso(failed[0].time)}`);
  }
}
