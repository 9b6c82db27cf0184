/** Selects the candles that the exchange double serves for a request. */
import type { ExchangeBehavior } from "./behavior";
import { DAY_MS, openTimeAt, type Interval } from "./intervals";
import { candleAt, type Candle } from "./market";

/** Days of history that were measured for BTC-USDT. The other intervals' are unknown, or longer than the double's. */
const MEASURED_HISTORY_DAYS: Partial<Record<Interval, number>> = { "1m": 632, "5m": 90, "15m": 250, "1h": 820 };

export interface CandleSeriesKey {
  readonly symbol: string;
  readonly interval: Interval;
}

/** A request's `startTime`, `endTime` and `limit`. */
export interface RequestedRange {
  readonly from?: number;
  readonly to?: number;
  readonly limit: number;
}

/** Returns the hole that contains a candle, if there is one. */
export function findCandleHistoryGap(
  { symbol, interval }: CandleSeriesKey,
  openTime: number,
  { holes }: ExchangeBehavior,
): ExchangeBehavior["holes"][number] | undefined {
  return holes.find(
    (hole) =>
      (hole.symbol ?? symbol) === symbol &&
      (hole.interval ?? interval) === interval &&
      hole.from <= openTime &&
      openTime < hole.to,
  );
}

/** Returns the latest time that a range includes. */
export const lastTimeInRequestedRange = (
  { to }: RequestedRange,
  nowMs: number,
  { exclusiveEndTime }: ExchangeBehavior,
): number => (to === undefined ? nowMs : Math.min(nowMs, exclusiveEndTime ? to - 1 : to));

function historyStart(interval: Interval, nowMs: number, { limitedHistory, candlesFrom }: ExchangeBehavior): number {
  const days = limitedHistory === true ? MEASURED_HISTORY_DAYS : limitedHistory || {};
  return Math.max(candlesFrom, nowMs - (days[interval] ?? Infinity) * DAY_MS);
}

/** Returns up to `limit` candles that open in the range, newest first. The newest may be unfinished. */
export function listCandles(
  series: CandleSeriesKey,
  range: RequestedRange,
  nowMs: number,
  behavior: ExchangeBehavior,
): Candle[] {
  const { symbol, interval } = series;
  const firstOpenFrom = (atMs: number): number => openTimeAt(interval, atMs - 1, 1);
  const oldest = firstOpenFrom(Math.max(range.from ?? 0, historyStart(interval, nowMs, behavior)));
  const newest = openTimeAt(interval, lastTimeInRequestedRange(range, nowMs, behavior));
  const keepsOldest =
    range.from !== undefined &&
    (behavior.limitKeeps === "oldest" || (behavior.limitKeeps === "oldest-without-end" && range.to === undefined));

  const candles: Candle[] = [];
  let openTime = keepsOldest ? oldest : newest;
  while (candles.length < range.limit && oldest <= openTime && openTime <= newest) {
    const hole = findCandleHistoryGap(series, openTime, behavior);
    if (hole) {
      openTime = keepsOldest ? firstOpenFrom(hole.to) : openTimeAt(interval, hole.from - 1);
    } else {
      candles.push(candleAt(symbol, openTime, interval, nowMs));
      openTime = openTimeAt(interval, openTime, keepsOldest ? 1 : -1);
    }
  }
  return keepsOldest ? candles.reverse() : candles;
}
