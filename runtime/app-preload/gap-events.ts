/**
 * Resolves the app's data gap events whose candles are now stored. An open event blocks the trading agent, and the app
 * itself resolves none older than 30 days.
 */
import { intervalMs } from "../../contracts/candle-interval";
import type { CandleSpan } from "../../contracts/market-data-report";
import type { AppMarketDataFunctions } from "./app-functions";
import { CANDLES_PER_REPAIR_BATCH, findCandleGaps, readCandles } from "./candle-rows";
import { isPossibleCandle } from "./plausibility";

/**
 * Marks the app's data gap events as resolved if their missing candles are now stored.
 * @param isRepairing If false, no event is resolved.
 * @returns for each candle series, the time span of the events that stay open
 */
export async function resolveFilledCandleGapEvents(
  app: AppMarketDataFunctions,
  pairs: readonly string[],
  intervals: readonly string[],
  isRepairing: boolean,
): Promise<CandleSpan[]> {
  const open = new Map<string, CandleSpan>();
  for (const { id, pair, interval, ...event } of await app.listOpenDataGapEvents({ source_type: "bingx_candles" })) {
    if (!interval || !pairs.includes(pair) || !intervals.includes(interval)) continue;
    // `gap_end` is the open time of the last missing candle.
    const gap = { pair, interval, from: +new Date(event.gap_start), to: +new Date(event.gap_end) + 1 };
    if (isRepairing && (await isFilled(app, gap))) await app.resolveDataGapEvent(id);
    else {
      const { from, to } = open.get(`${pair} ${interval}`) ?? gap;
      open.set(`${pair} ${interval}`, { ...gap, from: Math.min(from, gap.from), to: Math.max(to, gap.to) });
    }
  }
  return [...open.values()];
}

async function isFilled(app: AppMarketDataFunctions, { pair, interval, ...gap }: CandleSpan): Promise<boolean> {
  const pageMs = CANDLES_PER_REPAIR_BATCH * intervalMs(interval);
  for (let from = gap.from; from < gap.to; from += pageMs) {
    const page = { from, to: Math.min(from + pageMs, gap.to) };
    const stored = await readCandles(app, { pair, interval }, page);
    const times = [...stored].flatMap(([time, row]) => (isPossibleCandle(row) ? time : []));
    if (findCandleGaps(times, interval, page).length > 0) return false;
  }
  return true;
}
