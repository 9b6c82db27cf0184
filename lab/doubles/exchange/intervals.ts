/** BingX's candle intervals, and the times at which their candles open. All are aligned to UTC. */
const MINUTE_MS = 60_000;
export const HOUR_MS = 60 * MINUTE_MS;
export const DAY_MS = 24 * HOUR_MS;
const FIRST_MONDAY_MS = Date.UTC(1970, 0, 5);

/** Lengths of all intervals but the calendar month. */
const FIXED_LENGTHS_MS = {
  "1m": MINUTE_MS,
  "3m": 3 * MINUTE_MS,
  "5m": 5 * MINUTE_MS,
  "15m": 15 * MINUTE_MS,
  "30m": 30 * MINUTE_MS,
  "1h": HOUR_MS,
  "2h": 2 * HOUR_MS,
  "4h": 4 * HOUR_MS,
  "6h": 6 * HOUR_MS,
  "8h": 8 * HOUR_MS,
  "12h": 12 * HOUR_MS,
  "1d": DAY_MS,
  "3d": 3 * DAY_MS,
  "1w": 7 * DAY_MS,
} as const;

export type Interval = keyof typeof FIXED_LENGTHS_MS | "1M";
export const INTERVALS = [...Object.keys(FIXED_LENGTHS_MS), "1M"] as readonly Interval[];

export const isInterval = (text: string): text is Interval => INTERVALS.includes(text as Interval);

/** Returns the open time of the candle that contains `atMs`, or of the one that is `offset` candles later. */
export function openTimeAt(interval: Interval, atMs: number, offset = 0): number {
  if (interval === "1M") {
    const date = new Date(atMs);
    return Date.UTC(date.getUTCFullYear(), date.getUTCMonth() + offset);
  }
  const origin = interval === "1w" ? FIRST_MONDAY_MS : 0;
  const length = FIXED_LENGTHS_MS[interval];
  return origin + (Math.floor((atMs - origin) / length) + offset) * length;
}
