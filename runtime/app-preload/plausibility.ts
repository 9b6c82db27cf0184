/** Recognizes market data that cannot be true, so that the repair never stores it. */
import type { StoredCandle } from "./app-functions";
import type { ExchangeCandle, ExchangeFundingRate } from "./exchange-client";

/**
 * Factor between two price ranges of one candle from which the difference is implausible. A truncated row lies within the
 * true range, and a shifted row adjoins it, however far the market moves.
 */
const JUMP_FACTOR = 10;

/** Unlike `Number`, returns NaN for null and for an empty string. */
const toNumber = (value: unknown): number =>
  typeof value === "number" || (typeof value === "string" && value.trim() !== "") ? Number(value) : NaN;

/** Whether all values are finite, all prices are positive and between low and high, and the volume is not negative. */
export function isPossibleCandle(candle: ExchangeCandle | StoredCandle): boolean {
  const values = [candle.open, candle.high, candle.low, candle.close, candle.volume].map(toNumber);
  const [open, high, low, close, volume] = values;
  const isInRange = low <= Math.min(open, close) && Math.max(open, close) <= high;
  return values.every(Number.isFinite) && low > 0 && isInRange && volume >= 0;
}

/** Whether all prices of the exchange's candle are far above, or far below, those of a possible stored row. */
export function isPriceJump(served: ExchangeCandle, stored: StoredCandle | undefined): boolean {
  if (!stored || !isPossibleCandle(stored)) return false;
  return Number(served.low) >= JUMP_FACTOR * stored.high || JUMP_FACTOR * Number(served.high) <= stored.low;
}

/** A funding rate may be zero or negative, but cannot exceed the position's value. */
export const isPossibleFundingRate = ({ fundingRate }: ExchangeFundingRate): boolean =>
  Math.abs(toNumber(fundingRate)) <= 1;
