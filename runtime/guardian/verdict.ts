/**
 * Pure functions that derive a rollback trigger's verdict from its samples. A lack of traffic never passes: too few
 * samples are inconclusive, samples without data yield the trigger's `missingData` verdict, and only samples with data
 * can pass.
 */

export type TriggerVerdict = "pass" | "fail" | "inconclusive";

/**
 * A rollback trigger. Fails if its value within `windowMs` exceeds `threshold`. Needs at least `minimumSamples` samples
 * with data.
 */
export interface RollbackTriggerRule {
  windowMs: number;
  /** The value above which the trigger fails: an error ratio for probe samples, or a number for count samples. */
  threshold: number;
  minimumSamples: number;
  missingData: "fail" | "inconclusive";
}

/** One measurement attempt: a probe's success or failure, a count, or the reason why no data was obtained. */
export type RollbackTriggerSample = { readonly at: number } & (
  { readonly error: boolean } | { readonly count: number } | { readonly missing: string }
);

export interface RollbackTriggerResult {
  verdict: TriggerVerdict;
  /** The measured ratio or count, or null if there were too few samples with data. */
  value: number | null;
  /** Number of samples in the window that contain data. */
  answered: number;
  /** Total number of samples in the window. */
  attempted: number;
  /** One-sentence explanation for the operator. */
  reason: string;
}

/** Returns the samples within the window that ends at `now`. */
export function samplesInWindow(
  samples: readonly RollbackTriggerSample[],
  windowMs: number,
  now: number,
): RollbackTriggerSample[] {
  return samples.filter((sample) => sample.at > now - windowMs && sample.at <= now);
}

/**
 * Evaluates a trigger against the samples in its window.
 * @param samples In chronological order.
 * @param now By the samples' clock.
 */
export function evaluateRollbackTrigger(
  trigger: RollbackTriggerRule,
  samples: readonly RollbackTriggerSample[],
  now: number,
): RollbackTriggerResult {
  const inWindow = samplesInWindow(samples, trigger.windowMs, now);
  const answers = inWindow.filter((sample) => !("missing" in sample));
  const counts = { answered: answers.length, attempted: inWindow.length };
  const { minimumSamples, threshold } = trigger;
  const span = `${trigger.windowMs / 1000} s`;
  if (inWindow.length < minimumSamples) {
    return {
      verdict: "inconclusive",
      value: null,
      ...counts,
      reason: `${inWindow.length} of the ${minimumSamples} samples that a verdict needs were taken in ${span}`,
    };
  }
  if (answers.length < minimumSamples) {
    const why = inWindow.flatMap((sample) => ("missing" in sample ? [sample.missing] : [])).at(-1);
    return {
      verdict: trigger.missingData,
      value: null,
      ...counts,
      reason: `only ${answers.length} of ${inWindow.length} samples in ${span} hold data, ${minimumSamples} are needed; last: ${why}`,
    };
  }
  const value = computeTriggerValue(answers);
  return value > threshold
    ? {
        verdict: "fail",
        value,
        ...counts,
        reason: `${roundToFourDecimals(value)} is more than ${threshold} in ${span}`,
      }
    : { verdict: "pass", value, ...counts, reason: `${roundToFourDecimals(value)} is at most ${threshold} in ${span}` };
}

/**
 * Returns the error ratio of probe samples. For count samples, returns the newest count, because each one covers the
 * entire window.
 */
function computeTriggerValue(answers: readonly RollbackTriggerSample[]): number {
  const newest = answers[answers.length - 1];
  if ("count" in newest) return newest.count;
  return answers.filter((sample) => "error" in sample && sample.error).length / answers.length;
}

function roundToFourDecimals(value: number): number {
  return Math.round(value * 10_000) / 10_000;
}

/** Combines the triggers' verdicts: "fail" if any fails, "pass" if all pass, and otherwise "inconclusive". */
export function combineVerdicts(verdicts: readonly TriggerVerdict[]): TriggerVerdict {
  if (verdicts.includes("fail")) return "fail";
  return verdicts.length > 0 && verdicts.every((verdict) => verdict === "pass") ? "pass" : "inconclusive";
}
