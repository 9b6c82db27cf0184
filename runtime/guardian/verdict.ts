/**
 * From samples to a verdict; pure. No traffic is not success: what was not
 * measured often enough is inconclusive, what was asked and gave no data is what
 * the trigger says of missing data, and only an answer can pass.
 */

export type Verdict = "pass" | "fail" | "inconclusive";

/** More than `threshold` within `windowMs` fails, judged with at least `minimumSamples` answers. */
export interface Trigger {
  windowMs: number;
  /** a ratio for probes, a number for counts */
  threshold: number;
  minimumSamples: number;
  missingData: "fail" | "inconclusive";
}

/** One attempt to measure: a probe that was well or not, a read that counted, or an attempt without data. */
export type Sample = { readonly at: number } & (
  { readonly error: boolean } | { readonly count: number } | { readonly missing: string }
);

export interface Judgement {
  verdict: Verdict;
  /** null when it was not judged */
  value: number | null;
  /** samples in the window that hold data */
  answered: number;
  /** samples in the window */
  attempted: number;
  /** one sentence for people */
  reason: string;
}

/** Samples that are inside the window that ends now. */
export function within(samples: readonly Sample[], windowMs: number, now: number): Sample[] {
  return samples.filter((sample) => sample.at > now - windowMs && sample.at <= now);
}

/**
 * @param samples in the order in which they were taken
 * @param now milliseconds since the epoch
 */
export function judge(trigger: Trigger, samples: readonly Sample[], now: number): Judgement {
  const inWindow = within(samples, trigger.windowMs, now);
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
  const value = valueOf(answers);
  return value > threshold
    ? { verdict: "fail", value, ...counts, reason: `${round(value)} is more than ${threshold} in ${span}` }
    : { verdict: "pass", value, ...counts, reason: `${round(value)} is at most ${threshold} in ${span}` };
}

/** Probes: the share that went wrong. Counts: what the newest read says, since each read covers the whole window. */
function valueOf(answers: readonly Sample[]): number {
  const newest = answers[answers.length - 1];
  if ("count" in newest) return newest.count;
  return answers.filter((sample) => "error" in sample && sample.error).length / answers.length;
}

function round(value: number): number {
  return Math.round(value * 10_000) / 10_000;
}

/** One verdict over all triggers: one failure fails, and only passes pass. */
export function overall(verdicts: readonly Verdict[]): Verdict {
  if (verdicts.includes("fail")) return "fail";
  return verdicts.length > 0 && verdicts.every((verdict) => verdict === "pass") ? "pass" : "inconclusive";
}
