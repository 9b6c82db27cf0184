import { inconclusiveOutcome, passedOutcome, type CheckOutcome } from "../../scripts/command/outcome";
import { formatTruncatedList, overallVerdict, type CheckResult } from "../../scripts/health/acceptance/result";

/**
 * Combines check results into one outcome: the worst verdict, the checks with that verdict, and their fixes.
 * @param again the command that shows every check
 */
export function combineCheckResults(checks: readonly CheckResult[], again: string): CheckOutcome {
  if (checks.length === 0) return inconclusiveOutcome("nothing was checked", `see why: ${again}`);
  const verdict = overallVerdict(checks);
  if (verdict === "pass") return passedOutcome(`${checks.length} checks passed`);
  const bad = checks.filter(({ outcome }) => outcome.verdict === verdict);
  const detail = formatTruncatedList(bad.map(({ title, outcome }) => `${title}: ${outcome.detail}`));
  const fixes = [...new Set(bad.flatMap(({ outcome }) => (outcome.verdict === "pass" ? [] : [outcome.fix])))];
  return {
    verdict,
    detail: `${bad.length} of ${checks.length} checks ${verdict === "fail" ? "failed" : "were inconclusive"}: ${detail}`,
    fix: `${formatTruncatedList(fixes)}; all of them: ${again}`,
  };
}
