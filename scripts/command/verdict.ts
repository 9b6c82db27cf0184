/** Combines and prints verdicts. */
import type { Verdict } from "./outcome";

const MARKS: Readonly<Record<Verdict, string>> = { pass: "✓ pass", fail: "✗ fail", inconclusive: "? inconclusive" };

/** Fail before inconclusive before pass. An empty list is inconclusive: nothing was checked. */
export function worstVerdict(verdicts: readonly Verdict[]): Verdict {
  if (verdicts.includes("fail")) return "fail";
  return verdicts.length === 0 || verdicts.includes("inconclusive") ? "inconclusive" : "pass";
}

/** A fixed-width column, blank without a verdict. */
export function formatVerdict(verdict: Verdict | undefined): string {
  return (verdict ? MARKS[verdict] : "").padEnd(MARKS.inconclusive.length);
}
