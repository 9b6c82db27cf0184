/** Waits until a cluster that a drill has disturbed reaches the expected state. */
import { formatDuration, errorMessage } from "../../command/format";
import { failedOutcome, passedOutcome, type CheckOutcome } from "../../command/outcome";
import type { DrillCluster } from "./cluster";
import { createProgressReporter } from "./progress";

const POLL_INTERVAL_MS = 1_000;

interface WaitOptions {
  /** Receives the remaining problems as progress. */
  readonly say: (line: string) => void;
  readonly signal: AbortSignal;
  /** @default the cluster's `startTimeoutMs` */
  readonly timeoutMs?: number;
  /** When the disturbance began, on the cluster's monotonic clock. A pass reports the time since then. @default now */
  readonly disturbedAt?: number;
}

/** Polls until `problems` returns none (pass) or the timeout has elapsed (fail). */
export async function waitUntilNoProblems(
  { clock, startTimeoutMs }: DrillCluster,
  problems: () => Promise<readonly string[]>,
  { say, signal, timeoutMs = startTimeoutMs, disturbedAt = clock.now() }: WaitOptions,
): Promise<CheckOutcome> {
  const report = createProgressReporter(clock, say);
  const began = clock.now();
  for (;;) {
    signal.throwIfAborted();
    const found = await problems().catch((error: unknown) => [errorMessage(error)]);
    if (found.length === 0) return passedOutcome(formatDuration(clock.now() - disturbedAt));
    const took = clock.now() - began;
    if (took >= timeoutMs)
      return failedOutcome(`after ${(took / 1_000).toFixed(0)} s: ${found.join("; ")}`, "see why: gvfx why");
    report(`waiting, ${(took / 1_000).toFixed(0)} of ${timeoutMs / 1_000} s: ${found.join("; ")}`);
    await clock.wait(POLL_INTERVAL_MS);
  }
}
