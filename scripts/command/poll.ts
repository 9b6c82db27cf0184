/** Waiting for something that is to come by itself. */
import { setTimeout as pause } from "node:timers/promises";

export interface PollOptions {
  /** For how long, and how long between two looks. */
  readonly ms: number;
  readonly everyMs: number;
  /** Ends the waiting with an error. */
  readonly signal?: AbortSignal;
  /** @default that of this machine */
  readonly clock?: { now(): Date | number; wait(ms: number, signal?: AbortSignal): Promise<void> };
}

const CLOCK: NonNullable<PollOptions["clock"]> = {
  now: () => performance.now(),
  wait: (ms, signal) => pause(ms, undefined, { signal }),
};

/** @returns the first look that is as it should be; once the time is over the last one, which the caller tells from it */
export async function pollUntil<Seen>(
  look: () => Promise<Seen>,
  isSo: (seen: Seen) => boolean,
  { ms, everyMs, signal, clock = CLOCK }: PollOptions,
): Promise<Seen> {
  const end = Number(clock.now()) + ms;
  for (;;) {
    const seen = await look();
    if (isSo(seen) || Number(clock.now()) >= end) return seen;
    await clock.wait(everyMs, signal);
  }
}
