/** Polls until a condition holds or a timeout expires. */
import { setTimeout as pause } from "node:timers/promises";

export interface PollOptions {
  /** Total timeout in milliseconds. `everyMs` is the pause between two polls. */
  readonly ms: number;
  readonly everyMs: number;
  /** Aborts the polling, which then throws. */
  readonly signal?: AbortSignal;
  /** Source of the time and of delays. @default the system clock */
  readonly clock?: { now(): Date | number; wait(ms: number, signal?: AbortSignal): Promise<void> };
}

const SYSTEM_CLOCK: NonNullable<PollOptions["clock"]> = {
  now: () => performance.now(),
  wait: (ms, signal) => pause(ms, undefined, { signal }),
};

/**
 * Polls until a result satisfies the predicate, and returns it. On timeout, returns the last result without throwing,
 * so the caller must check it.
 */
export async function pollUntil<Result>(
  poll: () => Promise<Result>,
  isDone: (result: Result) => boolean,
  { ms, everyMs, signal, clock = SYSTEM_CLOCK }: PollOptions,
): Promise<Result> {
  const end = Number(clock.now()) + ms;
  for (;;) {
    const result = await poll();
    if (isDone(result) || Number(clock.now()) >= end) return result;
    await clock.wait(everyMs, signal);
  }
}
