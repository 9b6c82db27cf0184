/** Runs every check at once, within a bound. */
import { setMaxListeners } from "node:events";
import { ProblemError } from "../../../contracts/problem";
import type { Duration } from "../../../contracts/units";
import { errorMessage } from "../../command/format";
import type { Check } from "./check";
import { inconclusive, type Outcome } from "../../command/outcome";
import type { DoctorContext } from "./context";

export interface Result {
  readonly check: Check;
  readonly outcome: Outcome;
}

export interface RunOptions {
  /** Ends the run; unfinished checks are inconclusive. */
  readonly signal: AbortSignal;
  /** Called as each check ends. */
  readonly onResult?: (result: Result) => void;
}

/** Results in the order of the checks. */
export async function runChecks(
  checks: readonly Check[],
  context: DoctorContext,
  { signal, onResult }: RunOptions,
): Promise<Result[]> {
  const ended = new Promise<"ended">((resolve) => {
    if (signal.aborted) resolve("ended");
    signal.addEventListener("abort", () => resolve("ended"), { once: true });
  });
  return Promise.all(
    checks.map(async (check): Promise<Result> => {
      const outcome = await Promise.race([outcomeOf(check, context), ended]);
      const result = {
        check,
        outcome:
          outcome === "ended"
            ? inconclusive(
                `no response before the run ended (${check.needs.join(", ") || "this machine"})`,
                "Run gvfx doctor again",
              )
            : outcome,
      };
      onResult?.(result);
      return result;
    }),
  );
}

async function outcomeOf(check: Check, context: DoctorContext): Promise<Outcome> {
  try {
    return await check.run(context);
  } catch (error) {
    const [problem, fix] = error instanceof ProblemError ? error.message.split(/\s+Fix: /) : [];
    if (fix) return inconclusive(`not checked: ${problem}`, fix);
    return inconclusive(
      `could not be evaluated: ${errorMessage(error)}`,
      "Check it manually; this is a bug in gvfx doctor",
    );
  }
}

/** A signal that aborts after `limit`, or with another signal. `release` aborts it too, which ends requests that checks left open. */
export function bounded(
  limit: Duration,
  other: AbortSignal,
): { readonly signal: AbortSignal; readonly release: () => void } {
  const controller = new AbortController();
  const signal = AbortSignal.any([controller.signal, other]);
  // Every connection listens; there are many, and each ends.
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
