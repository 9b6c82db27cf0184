/** Runs all doctor checks concurrently, within a time limit. */
import { setMaxListeners } from "node:events";
import { ProblemError } from "../../../contracts/problem";
import type { Duration } from "../../../contracts/units";
import { errorMessage } from "../../command/format";
import type { DoctorCheck } from "./check";
import { inconclusiveOutcome, type CheckOutcome } from "../../command/outcome";
import type { DoctorContext } from "./context";

export interface DoctorCheckResult {
  readonly check: DoctorCheck;
  readonly outcome: CheckOutcome;
}

interface DoctorRunOptions {
  /** Aborts the checks. Unfinished ones are reported as inconclusive. */
  readonly signal: AbortSignal;
  /** Called as each check ends. */
  readonly onResult?: (result: DoctorCheckResult) => void;
}

/** Runs the checks concurrently, and returns their results in the order given. */
export async function runChecks(
  checks: readonly DoctorCheck[],
  context: DoctorContext,
  { signal, onResult }: DoctorRunOptions,
): Promise<DoctorCheckResult[]> {
  const ended = new Promise<"ended">((resolve) => {
    if (signal.aborted) resolve("ended");
    signal.addEventListener("abort", () => resolve("ended"), { once: true });
  });
  return Promise.all(
    checks.map(async (check): Promise<DoctorCheckResult> => {
      const outcome = await Promise.race([runCheckSafely(check, context), ended]);
      const result = {
        check,
        outcome:
          outcome === "ended"
            ? inconclusiveOutcome(
                `the check had not finished when the doctor command ended (waiting for: ${check.needs.join(", ") || "this machine"})`,
                "Run gvfx doctor again",
              )
            : outcome,
      };
      onResult?.(result);
      return result;
    }),
  );
}

async function runCheckSafely(check: DoctorCheck, context: DoctorContext): Promise<CheckOutcome> {
  try {
    return await check.run(context);
  } catch (error) {
    const [problem, fix] = error instanceof ProblemError ? error.message.split(/\s+Fix: /) : [];
    if (fix) return inconclusiveOutcome(`not checked: ${problem}`, fix);
    return inconclusiveOutcome(
      `could not be evaluated: ${errorMessage(error)}`,
      "Check it manually; this is a bug in gvfx doctor",
    );
  }
}

/**
 * Returns a signal that aborts after `limit` or when `other` aborts, and a `release` function that aborts it at once to
 * cancel any requests that are still open.
 */
export function createTimeoutSignal(
  limit: Duration,
  other: AbortSignal,
): { readonly signal: AbortSignal; readonly release: () => void } {
  const controller = new AbortController();
  const signal = AbortSignal.any([controller.signal, other]);
  // Remove the signal's listener limit. Every connection adds an abort listener, and removes it when it ends.
  setMaxListeners(0, signal);
  const timer = setTimeout(() => controller.abort(), limit.milliseconds);
  return {
    signal,
    release() {
      clearTimeout(timer);
      controller.abort();
    },
  };
}
