/**
 * Reports the unresolved alerts of the guardian (the monitoring job) as problems in `gvfx status`, except those that
 * `gvfx status` has also found itself.
 */
import { JOBS } from "../../../contracts/services";
import type { OpenPage } from "../../../runtime/guardian/paging/conditions";
import { formatTable, pluralize } from "../../command/format";
import { gvfxInvocation } from "../../command/invocation";
import type { SuggestedCommandLines } from "../../systems/connection";
import type { QueryResult, StatusProblem } from "./report";
import type { PlatformStatus } from "./platform-status";

/**
 * Returns a problem for each unresolved alert that `status` does not already report.
 * @param status the platform's status, before the alerts are added
 */
export function findOpenAlertProblems(
  pages: QueryResult<readonly OpenPage[]>,
  status: PlatformStatus,
  help: SuggestedCommandLines,
): { problems: StatusProblem[]; unchecked: string[] } {
  if ("error" in pages) return { problems: [], unchecked: [`the open pages could not be read: ${pages.error}`] };
  const named = status.problems.flatMap((problem) => problem.pages ?? []);
  const problems = pages.value
    .filter((page) => !isReported(page, named))
    .map(({ id, severity, summary }): StatusProblem => {
      const [, what = summary, advice] = /^(.*?)\.? (?:(?:Fix|See): |(?<=\. )(?=gvfx ))(.*)$/s.exec(summary) ?? [];
      return {
        what: `open page (${severity}): ${what}`,
        help: advice ?? help.log(JOBS.guardian),
        pages: [id],
        isQuoted: true,
      };
    });
  if (status.undeliveredAlerts) {
    const { count, error } = status.undeliveredAlerts;
    const what = `${pluralize(count, "alert")} cannot be delivered: ${error}`;
    problems.push({
      what,
      help: `correct alerts.destination, and run: ${gvfxInvocation(status.environment)} alerts test`,
    });
  }
  return { problems, unchecked: [] };
}

export const formatAlertSilenceExpiry = (until: string): string => `${until.slice(0, 19).replace("T", " ")} UTC`;

export function formatOpenAlertsSection({ pages, silences = [], environment }: PlatformStatus): string[] {
  const open = "value" in pages ? pages.value : [];
  const describeSilence = ({ id, silencedUntil }: OpenPage): string => {
    if (silencedUntil) return `silenced until ${formatAlertSilenceExpiry(silencedUntil)}`;
    return silences.some((silence) => silence.id === id) ? "worse than when it was silenced" : "";
  };
  const rows = [
    ...open.map((page) => [page.id, page.severity, describeSilence(page)]),
    ...silences
      .filter(({ id }) => !open.some((page) => page.id === id))
      .map(({ id, until }) => [id, "not open", `silenced until ${formatAlertSilenceExpiry(until)}`]),
  ];
  const advice = `  To silence one: ${gvfxInvocation(environment)} alerts silence ID --for 4h`;
  const isAudible = open.some(({ silencedUntil }) => !silencedUntil);
  return rows.length === 0 ? [] : ["", "Pages", ...formatTable(rows), ...(isAudible ? [advice] : [])];
}

/**
 * Returns whether `named` covers every condition of a page. An ID covers the IDs that extend it by further segments.
 * If the page does not distinguish its conditions, any ID within the page covers it.
 */
function isReported({ id, conditions }: OpenPage, named: readonly string[]): boolean {
  const contains = (outer: string, inner: string): boolean => `${inner}:`.startsWith(`${outer}:`);
  return (
    named.some((name) => contains(id, name)) &&
    Object.keys(conditions).every((condition) => condition === id || named.some((name) => contains(name, condition)))
  );
}
