/** The result of a check or a gate. */

export type CheckVerdict = "pass" | "fail" | "inconclusive";

/** A check's verdict and observation, with a suggested fix unless it passed. */
export type CheckOutcome =
  | { readonly verdict: "pass"; readonly detail: string }
  | {
      readonly verdict: "fail" | "inconclusive";
      readonly detail: string;
      /** The command or action that fixes the problem. */ readonly fix: string;
    };

export const passedOutcome = (detail: string): CheckOutcome => ({ verdict: "pass", detail });
export const failedOutcome = (detail: string, fix: string): CheckOutcome => ({ verdict: "fail", detail, fix });
/** Returns the outcome of a check that could not run or could not decide. It never counts as a pass. */
export const inconclusiveOutcome = (detail: string, fix: string): CheckOutcome => ({
  verdict: "inconclusive",
  detail,
  fix,
});
