/** Counts sliding windows over feature rows, like the app's backend/rl-service/src/data/dataset_builder.py. */
import { HttpError } from "./model";

const INTERVAL_UNIT_SECONDS = { m: 60, h: 3600, d: 86_400 } as const;

/**
 * Returns the number of sliding windows that fit into `features` rows.
 * @throws HttpError 500, like the app, if the size or stride is not positive
 */
export function countSlidingWindows(features: number, windowSize = 30, stride = 1): number {
  if (windowSize <= 0) throw new HttpError(500, "window_size must be positive");
  if (stride <= 0) throw new HttpError(500, "stride must be positive");
  return features < windowSize ? 0 : Math.floor((features - windowSize) / stride) + 1;
}

/**
 * Returns the number of feature rows to assume if a request contains none: one per candle interval of the period.
 * @throws HttpError if the app does not support the interval
 */
export function estimateFeatureRowCount(interval: string, startAt: string, endAt: string): number {
  const [, amount, unit] = /^(\d+)([mhd])$/.exec(interval) ?? [];
  if (!amount || !unit) throw new HttpError(400, "Unsupported interval");
  const seconds = Number(amount) * INTERVAL_UNIT_SECONDS[unit as keyof typeof INTERVAL_UNIT_SECONDS];
  return Math.max(0, Math.floor((Date.parse(endAt) - Date.parse(startAt)) / 1000 / seconds));
}
