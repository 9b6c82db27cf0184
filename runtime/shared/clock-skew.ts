/** Detects times that a wrong or stepped clock has put in the future. Shared by the guardian and `gvfx status`. */

/** Tolerated difference between two machines' clocks, one of which may be the operator's laptop. */
const MAX_CLOCK_SKEW_MS = 60_000;

export const CLOCK_SKEW_FIX_HINT =
  "compare `date -u` on the app nodes and on your machine, and correct the wrong clock";

/** Returns whether a time is further ahead than clock skew explains. Its age is then unknown, so it is never fresh. */
export function isInFuture(at: number, now: number): boolean {
  return at - now > MAX_CLOCK_SKEW_MS;
}

/** Parses a reported time. Returns NaN if it is missing, invalid or in the future. */
export function parsePastTime(text: string | undefined, now: number): number {
  const at = Date.parse(text ?? "");
  return isInFuture(at, now) ? NaN : at;
}
