/** Turns the guardian's open pages into problems of `gvfx status`, except those that it has found itself. */
import { JOBS } from "../../../contracts/services";
import type { OpenPage } from "../../../runtime/guardian/open-pages";
import { isFullSoon } from "../../../runtime/shared/disk-trend";
import type { CommandHints } from "../../systems/connection";
import { findPositionFaults } from "../../trading/positions";
import { findExpiryProblems, findStalenessProblems, type QueryResult, type StatusProblem } from "./report";
import type { PlatformStatus } from "./status";

/** @param status the status without pages */
export function assessOpenPages(
  pages: QueryResult<readonly OpenPage[]>,
  status: PlatformStatus,
  help: CommandHints,
): { problems: StatusProblem[]; unchecked: string[] } {
  if ("error" in pages) return { problems: [], unchecked: [`the open pages could not be read: ${pages.error}`] };
  const found = listFoundConditions(status);
  // The guardian and this command share the wording of most conditions.
  const isFound = ({ id, summary }: OpenPage): boolean =>
    found.includes(id) || status.problems.some(({ what }) => summary.toLowerCase().includes(what.toLowerCase()));
  const problems = pages.value
    .filter((page) => !isFound(page))
    .map(({ severity, summary }) => {
      const [, what = summary, advice] = /^(.*?)\.? (?:(?:Fix|See): |(?<=\. )(?=gvfx ))(.*)$/s.exec(summary) ?? [];
      return { what: `open page (${severity}): ${what}`, help: advice ?? help.log(JOBS.guardian) };
    });
  return { problems, unchecked: [] };
}

/** Returns the page IDs of the conditions that are among the status's problems in other words. */
function listFoundConditions(status: PlatformStatus): string[] {
  const { nomad, consul, vault, lease, jobs, ages, ends, storage, continuousBackup, agent, at, problems } = status;
  const hasProblem = (start: string): boolean => problems.some(({ what }) => what.startsWith(start));
  const hasFailed = (query: QueryResult<unknown>): boolean => "error" in query && !query.unasked;
  const conditions = {
    "outage:consul": hasFailed(consul) || ("value" in consul && !consul.value.leader),
    "outage:nomad": hasFailed(nomad) || ("value" in nomad && !nomad.value.servers.some(({ leader }) => leader)),
    "outage:vault": vault && (hasFailed(vault) || ("value" in vault && vault.value.sealed)),
    "outage:worker": "value" in lease && !lease.value.holder && hasProblem(`${JOBS.worker}: may be run by`),
    "two-workers": "value" in lease && lease.value.verdict === "two",
    "late:backup": findStalenessProblems(ages, at).some(({ what }) => what.startsWith("newest backup")),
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
    ...(status.positions ? findPositionFaults(status.positions).map(({ page }) => page) : []),
    ...lostNodes.flatMap(({ name }) => [`outage:node:${name}`, `measured:NodeAway:${name}`]),
    ...jobs.flatMap(({ id, problem, healthy }) => {
      const service = id.replace(/^gvfx-/, "");
      return problem ? [`job:${id}`, ...(healthy === 0 ? [`outage:${service}`, `outage:service:${service}`] : [])] : [];
    }),
    ...findExpiryProblems(ends, at).map(({ what }) => `measured:CertificateEnds:${/ on (\S+)/.exec(what)?.[1]}`),
    ...("value" in storage
      ? storage.value.rehearsals.filter(({ problem }) => problem).map(({ repository }) => `storage:${repository}`)
      : []),
    ...("value" in storage ? storage.value.disks.filter(isFullSoon).map(({ disk }) => `storage:${disk}:filling`) : []),
    ...(agent && "runs" in agent
      ? agent.runs.filter(({ pause }) => pause?.by === "app").map(({ id }) => `agent:${id}`)
      : []),
  ];
}
