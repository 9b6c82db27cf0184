/** Combines and prints verdicts. */
import type { CheckVerdict } from "./outcome";

const MARKS: Readonly<Record<CheckVerdict, string>> = {
  pass: "✓ pass",
  fail: "✗ fail",
  inconclusive: "? inconclusive",
};

/**
 * Returns the worst verdict: fail, then inconclusive, then pass. An empty list is inconclusive, because nothing was
 * checked.
 */
export function worstVerdict(verdicts: readonly CheckVerdict[]): CheckVerdict {
  if (verdicts.includes("fail")) return "fail";
  return verdicts.length === 0 || verdicts.includes("inconclusive") ? "inconclusive" : "pass";
}

/** Formats a verdict as a fixed-width column, which is blank if there is no verdict. */
export function formatVerdict(verdict: CheckVerdict | undefined): string {
  return (verdict ? MARKS[verdict] : "").padEnd(MARKS.inconclusive.length);
}
