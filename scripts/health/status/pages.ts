/**
 * Reports the unresolved alerts of the guardian (the monitoring job) as problems in `gvfx status`, except those that
 * `gvfx status` has also found itself.
 */
import { JOBS } from "../../../contracts/services";
import type { OpenPage } from "../../../runtime/guardian/paging/conditions";
import { isDiskFullSoon } from "../../../runtime/shared/disk-trend";
import { formatTable, pluralize } from "../../command/format";
import { gvfxInvocation } from "../../command/invocation";
import type { SuggestedCommandLines } from "../../systems/connection";
import { findPositionReconciliationProblems } from "../../trading/positions";
import { findExpiryProblems, findStalenessProblems, type QueryResult, type StatusProblem } from "./report";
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
  const found = listFoundConditions(status);
  // Treat an alert as a duplicate if its id or its text matches a problem that `gvfx status` found. Most alerts use the
  // same wording as those problems.
  const isFound = ({ id, summary }: OpenPage): boolean =>
    found.includes(id) || status.problems.some(({ what }) => summary.toLowerCase().includes(what.toLowerCase()));
  const problems = pages.value
    .filter((page) => !isFound(page))
    .map(({ severity, summary }) => {
      const [, what = summary, advice] = /^(.*?)\.? (?:(?:Fix|See): |(?<=\. )(?=gvfx ))(.*)$/s.exec(summary) ?? [];
      return { what: `open page (${severity}): ${what}`, help: advice ?? help.log(JOBS.guardian) };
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
 * Returns the ids of the alert conditions that `status` already reports in different words, so that those alerts are
 * not listed twice.
 */
function listFoundConditions(status: PlatformStatus): string[] {
  const { nomad, consul, vault, lease, jobs, ages, ends, storage, continuousBackup, agent, at, problems } = status;
  const hasProblem = (start: string): boolean => problems.some(({ what }) => what.startsWith(start));
  const hasFailed = (query: QueryResult<unknown>): boolean => "error" in query && !query.unchecked;
  const conditions = {
    "outage:consul": hasFailed(consul) || ("value" in consul && !consul.value.leader),
    "outage:nomad": hasFailed(nomad) || ("value" in nomad && !nomad.value.servers.some(({ leader }) => leader)),
    "outage:vault": vault && (hasFailed(vault) || ("value" in vault && vault.value.sealed)),
    "outage:worker": "value" in lease && !lease.value.holder && hasProblem(`${JOBS.worker}: may be run by`),
    "two-workers": "value" in lease && lease.value.verdict === "two",
    "late:backup": findStalenessProblems(ages, at).some(({ what }) => what.startsWith("newest backup")),
    "backup:failed": hasProblem("the backup failed"),
    "backup-stream": "value" in continuousBackup && continuousBackup.value.problem,
  };
  const lostNodes =
    "value" in nomad
      ? [
          ...nomad.value.nodes.filter((node) => node.status !== "ready"),
          ...nomad.value.servers.filter((it) => !it.alive),
        ]
      : [];
  return [
    ...Object.entries(conditions).flatMap(([id, isFound]) => (isFound ? [id] : [])),
    ...(status.positions ? findPositionReconciliationProblems(status.positions).map(({ page }) => page) : []),
    ...lostNodes.flatMap(({ name }) => [`outage:node:${name}`, `measured:NodeAway:${name}`]),
    ...jobs.flatMap(({ id, problem, healthy }) => {
      const service = id.replace(/^gvfx-/, "");
      return problem ? [`job:${id}`, ...(healthy === 0 ? [`outage:${service}`, `outage:service:${service}`] : [])] : [];
    }),
    ...findExpiryProblems(ends, at).map(({ what }) => `measured:CertificateEnds:${/ on (\S+)/.exec(what)?.[1]}`),
    ...("value" in storage
      ? storage.value.rehearsals.filter(({ problem }) => problem).map(({ repository }) => `storage:${repository}`)
      : []),
    ...("value" in storage
      ? storage.value.disks.filter(isDiskFullSoon).map(({ disk }) => `storage:${disk}:filling`)
      : []),
    ...(agent && "runs" in agent
      ? agent.runs.filter(({ pause }) => pause?.by === "app").map(({ id }) => `agent:${id}`)
      : []),
  ];
}
