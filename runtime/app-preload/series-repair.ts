/**
 * Repairs one series of candles, a page (CANDLES_PER_PAGE) at a time. It stores no progress. Instead, a row is final if
 * it was polled well after its close, so a new worker rereads repaired pages, but does not fetch them again.
 */
import { candleCloseTime, DAY_MS, intervalMs } from "../../contracts/candle-interval";
import type { AppFunctions, CandleSeries } from "./app-functions";
import {
  CANDLES_PER_PAGE,
  findCandleGaps,
  matchesStoredCandle,
  wasWrittenByStream,
  readCandles,
  readOldestOpenTime,
  readWriteTimes,
  storeCandles,
  type OpenTimeRange,
} from "./candle-rows";
import { CANDLE_FINALIZATION_DELAY_MS, type ExchangeCandle, type ExchangeClient } from "./exchange-client";
import { HOUR_MS, MINUTE_MS, sleepUnref, toIso } from "./time";

/** How long after its close a candle is still refetched. A write that hung in an outage may overwrite it that late. */
const OVERLAP_MS = 30 * MINUTE_MS;
/** How far back the hourly search for missing candles reaches. It covers the default `coverage.history`. */
const GAP_SEARCH_MS = 35 * DAY_MS;
/** The pause after reading a page, which leaves the app's two database connections to its own work. */
const READ_PAUSE_MS = 20;

/** The parts of a page of candles that cannot be repaired, because the exchange has no data for them. */
export interface UnrepairableCandleRanges {
  holes: OpenTimeRange[];
  /** Range and number of the stored rows that are not final, and that the exchange does not return. */
  unserved?: OpenTimeRange & { rows: number };
}

export class CandleSeriesRepairer {
  /** The unrepairable parts, by page number. Pages without any are omitted. */
  readonly findings = new Map<number, UnrepairableCandleRanges>();
  repairedRows = 0;
  private readonly length: number;
  private oldest: number | undefined;
  /** When the recent candles were last fetched. */
  private fetchedAt: number | undefined;
  /** The close time of the newest candle that was fetched. */
  private newestClose = 0;
  private readonly firstPage: number;
  /** Next page number of the gap search and of the full history scan. Both move backwards in time. */
  private readonly next: { gaps: number; history: number };
  private gapSearchAt = 0;

  constructor(
    readonly series: CandleSeries,
    private readonly app: AppFunctions,
    private readonly exchange: ExchangeClient,
  ) {
    this.length = intervalMs(series.interval);
    this.firstPage = this.findPage(Date.now());
    this.next = { gaps: this.firstPage, history: this.firstPage };
  }

  /** Returns the number of pages of the stored history, and how many of them are left to check. */
  countPages(): { total: number; left: number } {
    const last = this.oldest === undefined ? Infinity : this.findPage(this.oldest);
    return { total: Math.max(0, this.firstPage - last + 1), left: Math.max(0, this.next.history - last + 1) };
  }

  /** Fetches the candles that have closed since the last call. The app stores one as it forms, and never rereads it. */
  async repairRecent(): Promise<void> {
    const now = Date.now();
    await this.trackOldest(now);
    if (this.oldest === undefined) return;
    const closedAfter = (this.fetchedAt ?? now) - OVERLAP_MS;
    const isIdle = this.newestClose < closedAfter && now < candleCloseTime(this.newestClose, this.series.interval);
    if (!isIdle)
      for (let page = this.findPage(closedAfter - 1.1 * this.length); page <= this.findPage(now); page++)
        // A new worker fetches whole pages, because it does not know when its predecessor stopped.
        await this.repairPage(page, { closedAfter: this.fetchedAt === undefined ? 0 : closedAfter });
    this.fetchedAt = now;
  }

  /**
   * Repairs the next page of a search: "gaps" finds missing candles, and "history" also rows that are not final.
   * @returns false if no page is left
   */
  async repairNextPage(search: "gaps" | "history"): Promise<boolean> {
    if (this.oldest === undefined) return false;
    const end = search === "gaps" ? Math.max(this.oldest, Date.now() - GAP_SEARCH_MS) : this.oldest;
    if (this.next[search] < this.findPage(end)) return false;
    await this.repairPage(this.next[search], { onlyIfGap: search === "gaps" });
    this.next[search] -= 1;
    await sleepUnref(READ_PAUSE_MS);
    return true;
  }

  /** Extends both searches to older candles that a backfill has added, and restarts the gap search every hour. */
  private async trackOldest(now: number): Promise<void> {
    const previous = this.oldest;
    this.oldest = await readOldestOpenTime(this.app, this.series);
    if (previous !== undefined && this.oldest !== previous)
      for (const search of ["gaps", "history"] as const)
        this.next[search] = Math.max(this.next[search], this.findPage(previous));
    const isSearching = this.next.gaps >= this.findPage(Math.max(this.oldest ?? 0, now - GAP_SEARCH_MS));
    if (!isSearching && now - this.gapSearchAt < HOUR_MS) return;
    if (!isSearching) this.next.gaps = this.findPage(now);
    this.gapSearchAt = now;
  }

  private findPage(time: number): number {
    return Math.floor(time / (CANDLES_PER_PAGE * this.length));
  }

  /** @param options `closedAfter` also fetches the candles that closed after that time, whatever their source. */
  private async repairPage(page: number, { closedAfter = Infinity, onlyIfGap = false }): Promise<void> {
    const { app, series, length } = this;
    const closeOf = (open: number): number => candleCloseTime(open, series.interval);
    const closedBy = Date.now() - CANDLE_FINALIZATION_DELAY_MS;
    const bound = (index: number): number => Math.floor(index * CANDLES_PER_PAGE * length);
    const span = { from: Math.max(bound(page), this.oldest!), to: bound(page + 1) };
    // Add a day for monthly candles, because a month can be longer than the average that `length` holds.
    const longest = series.interval.endsWith("M") ? length + DAY_MS : length;
    const closedSpan = { from: span.from, to: Math.min(span.to, Math.floor(closedBy - longest)) };
    const stored = await readCandles(app, series, span);
    const closed = [...stored.keys()].filter((time) => closeOf(time) <= closedBy);
    const gaps = findCandleGaps(stored.keys(), series.interval, closedSpan);
    if (onlyIfGap && gaps.length === 0) return;
    const writeTimes = await readWriteTimes(app, series, stored);
    const isFinal = (time: number): boolean =>
      !wasWrittenByStream(stored.get(time)) && (writeTimes.get(time) ?? 0) >= closeOf(time) + OVERLAP_MS;
    // A polled row is due again only OVERLAP_MS after its close. Until then, `repairRecent` refetches it anyway.
    const isDue = (time: number): boolean =>
      wasWrittenByStream(stored.get(time)) ||
      (!isFinal(time) && closeOf(time) + OVERLAP_MS <= closedBy + CANDLE_FINALIZATION_DELAY_MS);
    const suspects = closed.filter((time) => isDue(time) || closeOf(time) > closedAfter);
    // Also refetch the candle before a gap, which was probably still open when the worker stopped.
    const from = Math.max(span.from, Math.min(...suspects, ...gaps.map((gap) => Math.floor(gap.from - longest))));
    const served =
      from === Infinity
        ? []
        : await this.exchange.listClosedCandles(app.toBingxSymbol(series.pair), series.interval, from, span.to);
    const wrong = served.filter((candle) => !matchesStoredCandle(candle, stored));
    // An equal row is written again only to record that it was checked.
    const rewritten = served.filter((candle) => wrong.includes(candle) || isDue(candle.time));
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

  /**
   * Checks that the app stored the repaired candles, and counts them. Tolerates a mismatch in the newest, which a
   * faulty stream overwrites: MarketDataSampleComparer reports that.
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
