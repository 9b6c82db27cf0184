/** Parses candle intervals in the notation of the app and the exchange: "1m", "4h", "1d", "1w", "1M". */

/** The intervals that the app ingests when BINGX_MARKET_DATA_INTERVALS is not set. */
export const DEFAULT_CANDLE_INTERVALS: readonly string[] = "1m 3m 5m 15m 30m 1h 2h 4h 6h 12h 1d 3d 1w 1M".split(" ");

export const DAY_MS = 86_400_000;
/**
 * Length of a "1M" candle interval: the mean Gregorian month. Dividing a time span by it and rounding gives the number
 * of calendar months, whether they have 28 or 31 days.
 */
const MONTH_MS = 30.436875 * DAY_MS;
const UNIT_MS: Readonly<Record<string, number>> = { m: 60_000, h: 3_600_000, d: DAY_MS, w: 7 * DAY_MS, M: MONTH_MS };

/**
 * Returns the length of a candle interval in milliseconds, using the mean length for months.
 * @throws RangeError if the interval is invalid
 */
export function intervalMs(interval: string): number {
  const match = /^([1-9]\d?)([mhdwM])$/.exec(interval);
  if (!match)
    throw new RangeError(
      `"${interval}" is not a candle interval: write a number and m, h, d, w or M, for example "1m"`,
    );
  return Number(match[1]) * UNIT_MS[match[2]];
}

/** Returns when a candle closes. A month is a calendar month, in whichever time zone the candle opens. */
export function candleCloseTime(openMs: number, interval: string): number {
  if (!interval.endsWith("M")) return openMs + intervalMs(interval);
  // Add the largest UTC offset: east of UTC, a monthly candle opens on what is still the previous month in UTC.
  const local = new Date(openMs + 14 * 3_600_000);
  const [year, month] = [local.getUTCFullYear(), local.getUTCMonth()];
  return openMs + Date.UTC(year, month + Number.parseInt(interval, 10)) - Date.UTC(year, month);
}
