/** Formats doctor's results as text and as JSON. */
import { formatJson } from "../../command/json";
import { overallVerdict } from "../acceptance/result";
import { groupBy } from "../../command/collections";
import { pluralize } from "../../command/format";
import { formatVerdict } from "../../command/verdict";
import { isWarning, type SkippedCheck } from "./check";
import type { CheckVerdict } from "../../command/outcome";
import { type DoctorCheckResult } from "./runner";

/** Exit code for each verdict. 2 is skipped because shells use it for incorrect usage. */
export const DOCTOR_EXIT_CODE_BY_VERDICT: Readonly<Record<CheckVerdict, number>> = {
  pass: 0,
  fail: 1,
  inconclusive: 3,
};

/**
 * Formats one line per check, grouped by target. A check that did not pass is followed by its fix, printed once for
 * consecutive checks that share it.
 */
export function formatTextReport(
  environment: string,
  results: readonly DoctorCheckResult[],
  notChecked: readonly SkippedCheck[],
): string {
  const width = Math.max(0, ...results.map(({ check }) => check.title.length));
  const byTarget = groupBy(results, ({ check }) => check.target);
  const lines = [...byTarget].flatMap(([target, own]) => ["", target, ...targetLines(own, width)]);
  const rest = notChecked.flatMap(({ title, why, how }) => [
    `  – not checked  ${title}: ${why}`,
    `      Check: ${how}`,
  ]);
  return [
    `gvfx doctor: environment ${environment}`,
    ...lines,
    ...(rest.length > 0 ? ["", "Not checked from here", ...rest] : []),
    "",
    formatSummary(results),
    "",
  ].join("\n");
}

function targetLines(results: readonly DoctorCheckResult[], width: number): string[] {
  const fixOf = (result: DoctorCheckResult | undefined): string | undefined =>
    result && (result.outcome.verdict !== "pass" || isWarning(result.outcome)) ? result.outcome.fix : undefined;
  return results.flatMap((result, i) => {
    const { check, outcome } = result;
    const fix = fixOf(result);
    const detail = outcome.detail.replaceAll("\n", "\n      ");
    const mark = isWarning(outcome) ? "! warning".padEnd(formatVerdict("pass").length) : formatVerdict(outcome.verdict);
    const line = `  ${mark}  ${check.title.padEnd(width)}  ${detail}`;
    return fix !== undefined && fix !== fixOf(results[i + 1]) ? [line, formatFix(fix)] : [line];
  });
}

/**
 * Formats the suggested fix for a failed check. Lines after the first are shell commands, left unindented so that a
 * here-document can be pasted.
 */
function formatFix(fix: string): string {
  const [first, ...commands] = fix.split("\n");
  return [`      Fix: ${first}`, ...(commands.length > 0 ? ["", ...commands, ""] : [])].join("\n");
}

function formatSummary(results: readonly DoctorCheckResult[]): string {
  const { pass, fail, inconclusive } = countVerdicts(results);
  const next = {
    pass: "everything matches the environment",
    fail: "fix the failures before you deploy foundation",
    inconclusive: "nothing failed, but some checks could not run",
  }[overallVerdict(results)];
  const warnings = results.filter(({ outcome }) => isWarning(outcome)).length;
  return `${results.length} checks: ${pass} passed${warnings > 0 ? ` (${pluralize(warnings, "warning")})` : ""}, ${fail} failed, ${inconclusive} inconclusive; ${next}`;
}

function countVerdicts(results: readonly DoctorCheckResult[]): Record<CheckVerdict, number> {
  const of = (verdict: CheckVerdict): number => results.filter(({ outcome }) => outcome.verdict === verdict).length;
  return { pass: of("pass"), fail: of("fail"), inconclusive: of("inconclusive") };
}

export function formatJsonReport(
  environment: string,
  results: readonly DoctorCheckResult[],
  notChecked: readonly SkippedCheck[],
): string {
  const checks = results.map(({ check: { id, target, title, needs }, outcome }) => ({
    id,
    target,
    title,
    needs,
    ...outcome,
  }));
  return `${formatJson({ environment, verdict: overallVerdict(results), counts: countVerdicts(results), checks, notChecked })}\n`;
}

/** Redacts secrets from a check's result, in case a server echoed one in an error message. */
export function redactSecrets({ check, outcome }: DoctorCheckResult, secrets: readonly string[]): DoctorCheckResult {
  const clean = (text: string): string =>
    secrets.filter((secret) => secret.length > 0).reduce((rest, secret) => rest.replaceAll(secret, "(secret)"), text);
  return {
    check,
    outcome:
      "fix" in outcome
        ? { ...outcome, detail: clean(outcome.detail), fix: clean(outcome.fix) }
        : { ...outcome, detail: clean(outcome.detail) },
  };
}
