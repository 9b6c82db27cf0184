/** The result of a check or a gate. */

export type Verdict = "pass" | "fail" | "inconclusive";

/** What was seen, and how to mend it where it is not as it should be. */
export type Outcome =
  | { readonly verdict: "pass"; readonly detail: string }
  | {
      readonly verdict: "fail" | "inconclusive";
      readonly detail: string;
      /** A command or a step. */ readonly mend: string;
    };

export const pass = (detail: string): Outcome => ({ verdict: "pass", detail });
export const fail = (detail: string, mend: string): Outcome => ({ verdict: "fail", detail, mend });
/** The check could not run, or what it saw decides nothing. Never a pass. */
export const inconclusive = (detail: string, mend: string): Outcome => ({ verdict: "inconclusive", detail, mend });
