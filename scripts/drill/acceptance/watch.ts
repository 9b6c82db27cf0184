/** Asks several things again and again, and keeps when each answered: what users would have seen while something was broken. */
import type { Figure, Lane } from "../../health/acceptance/result";
import { errorMessage } from "../../command/format";

export interface Target {
  /** "api by server-1". */
  readonly label: string;
  /** @throws Error when it does not work */
  ask(signal: AbortSignal): Promise<void>;
}

export interface Sample {
  /** Milliseconds since the watch began, when it was asked. */
  readonly at: number;
  readonly tookMs: number;
  /** Undefined when it worked. */
  readonly failure: string | undefined;
}

export interface Watched {
  readonly label: string;
  readonly samples: readonly Sample[];
}

/** @returns the error's message; undefined on success */
export function catchMessage(work: Promise<unknown>): Promise<string | undefined> {
  return work.then(() => undefined, errorMessage);
}

/**
 * Probes each target until `signal` aborts or `stop` is called. `done` waits for probes in flight.
 * @param everyMs between two probes of a target that answers in time
 */
export function startWatch(
  targets: readonly Target[],
  { now, wait }: { now(): number; wait(ms: number): Promise<void> },
  signal: AbortSignal,
  everyMs = 250,
) {
  const began = now();
  const stopped = new AbortController();
  const never = new AbortController().signal;
  const probe = async ({ label, ask }: Target): Promise<Watched> => {
    const samples: Sample[] = [];
    while (!signal.aborted && !stopped.signal.aborted) {
      const at = now() - began;
      const failure = await catchMessage(ask(never));
      samples.push({ at, tookMs: now() - began - at, failure });
      await wait(Math.max(0, everyMs - samples.at(-1)!.tookMs));
    }
    return { label, samples };
  };
  return { done: Promise.all(targets.map(probe)), stop: () => stopped.abort() };
}

/** Longest time from an answer to the next one with a failure in between: 0 when none failed. Milliseconds. */
export function longestOutage({ samples }: Watched): number {
  let longest = 0;
  let lastGood = 0;
  let failed = false;
  for (const { at, tookMs, failure } of samples) {
    if (failure !== undefined) failed = true;
    else {
      if (failed) longest = Math.max(longest, at + tookMs - lastGood);
      lastGood = at + tookMs;
      failed = false;
    }
  }
  const end = samples.at(-1);
  return failed && end ? Math.max(longest, end.at + end.tookMs - lastGood) : longest;
}

/** A bar for each run of answers and of failures. */
export function laneOf({ label, samples }: Watched): Lane {
  const stretches: { from: number; to: number; kind: "good" | "bad"; what: string }[] = [];
  for (const { at, tookMs, failure } of samples) {
    const kind = failure === undefined ? "good" : "bad";
    const last = stretches.at(-1);
    if (last?.kind === kind) last.to = at + tookMs;
    else stretches.push({ from: at, to: at + tookMs, kind, what: failure ?? "answered" });
  }
  return { label, stretches };
}

export function figuresOf(watched: readonly Watched[], atMostMs?: number): Figure[] {
  return watched.map((it) => ({
    title: `${it.label}: longest time without a response`,
    value: Math.round(longestOutage(it)),
    unit: "ms",
    ...(atMostMs === undefined ? {} : { atMost: atMostMs }),
  }));
}
