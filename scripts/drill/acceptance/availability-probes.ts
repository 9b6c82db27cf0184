/** Sends repeated requests to endpoints and records each result, to show what users would have seen during a fault. */
import type { AcceptanceMeasurement, TimelineChartRow } from "../../health/acceptance/result";
import { errorMessage } from "../../command/format";

export interface ProbeTarget {
  /** Display name, such as "API by server-1". */
  readonly label: string;
  /** Sends one probe. @throws Error when it fails */
  send(signal: AbortSignal): Promise<void>;
}

interface ProbeSample {
  /** When the probe was sent, in milliseconds since probing began. */
  readonly at: number;
  readonly tookMs: number;
  /** Error message; undefined if the probe succeeded. */
  readonly failure: string | undefined;
}

export interface ProbeHistory {
  readonly label: string;
  readonly samples: readonly ProbeSample[];
}

/** Awaits `work` and returns its error message, or undefined on success. */
export function catchErrorMessage(work: Promise<unknown>): Promise<string | undefined> {
  return work.then(() => undefined, errorMessage);
}

/** Probes each target once, and describes those that fail. */
export async function findFailingTargets(targets: readonly ProbeTarget[], signal: AbortSignal): Promise<string[]> {
  const errors = await Promise.all(targets.map(({ send }) => catchErrorMessage(send(signal))));
  return targets.flatMap(({ label }, index) => (errors[index] === undefined ? [] : [`${label}: ${errors[index]}`]));
}

/**
 * Probes each target until `signal` aborts or the returned `stop` is called. The returned `done` waits for probes in
 * flight; `histories` holds the samples so far.
 * @param everyMs interval between probes of a target that responds in time
 */
export function startProbing(
  targets: readonly ProbeTarget[],
  { now, wait }: { now(): number; wait(ms: number): Promise<void> },
  signal: AbortSignal,
  everyMs = 250,
) {
  const began = now();
  const stopped = new AbortController();
  const never = new AbortController().signal;
  const histories = targets.map(({ label }) => ({ label, samples: [] as ProbeSample[] }));
  const probe = async ({ label, send }: ProbeTarget, index: number): Promise<ProbeHistory> => {
    const { samples } = histories[index];
    while (!signal.aborted && !stopped.signal.aborted) {
      const at = now() - began;
      const failure = await catchErrorMessage(send(never));
      samples.push({ at, tookMs: now() - began - at, failure });
      await wait(Math.max(0, everyMs - samples.at(-1)!.tookMs));
    }
    return { label, samples };
  };
  return {
    histories: histories as readonly ProbeHistory[],
    done: Promise.all(targets.map(probe)),
    stop: () => stopped.abort(),
  };
}

/**
 * Returns the longest time between two successful probes with a failure in between, in milliseconds; 0 if none failed.
 */
export function measureLongestOutage({ samples }: ProbeHistory): number {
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

/** Returns a timeline lane with one bar per sequence of successful or failed probes. */
export function buildProbeTimelineLane({ label, samples }: ProbeHistory): TimelineChartRow {
  const stretches: { from: number; to: number; kind: "good" | "bad"; what: string }[] = [];
  for (const { at, tookMs, failure } of samples) {
    const kind = failure === undefined ? "good" : "bad";
    const last = stretches.at(-1);
    if (last?.kind === kind) last.to = at + tookMs;
    else stretches.push({ from: at, to: at + tookMs, kind, what: failure ?? "answered" });
  }
  return { label, stretches };
}

export function buildOutageMeasurements(watched: readonly ProbeHistory[], atMostMs?: number): AcceptanceMeasurement[] {
  return watched.map((it) => ({
    title: `${it.label}: longest time without a response`,
    value: Math.round(measureLongestOutage(it)),
    unit: "ms",
    ...(atMostMs === undefined ? {} : { atMost: atMostMs }),
  }));
}
