/** Decides when a page that keeps getting worse notifies again. */
import type { AlertCondition } from "./conditions";

/** Factor by which each step of a growing amount is wider than the one before. */
const WIDENING = 4;
/** Factor by which an amount must grow at once to notify between two steps, as after a liquidation. */
const JUMP = 2;
/** A page notifies at once this many times within the window. Each further notification doubles the wait. */
const BURST = { count: 12, windowMs: 21_600_000, firstWaitMs: 60_000, longestWaitMs: 3_600_000 };

/** The notifications that an amount's growth has caused. */
export interface Escalation {
  readonly count: number;
  /** The amount in the latest of them. */
  readonly level: number;
}

/** Returns whether a condition's level, which has grown from `previous`, deserves a notification. */
export function hasReachedNextStep(
  { level = 0, levelKind = "amount" }: AlertCondition,
  previous: number,
  escalation: Escalation | undefined,
): boolean {
  if (levelKind !== "amount" || !escalation) return true;
  return level >= JUMP * previous || level >= escalation.level * WIDENING ** escalation.count;
}

/** Spaces out the notifications of a page that keeps gaining conditions, such as ever new causes of a failure. */
export class NotificationPacer {
  private times: number[] = [];

  record(now: number): void {
    this.times = [...this.times.filter((at) => now - at < BURST.windowMs), now];
  }

  /** Returns the time since the last notification. */
  measureQuietTime(now: number): number {
    return now - (this.times.at(-1) ?? -Infinity);
  }

  measureRequiredWait(now: number): number {
    const excess = this.times.filter((at) => now - at < BURST.windowMs).length - BURST.count;
    return excess < 0 ? 0 : Math.min(BURST.firstWaitMs * 2 ** excess, BURST.longestWaitMs);
  }
}
