/**
 * Reports failed periodic jobs, restore tests and disk usage forecasts for `gvfx status`. These are kept out of
 * `findPlatformProblems`, because any problem listed there blocks deploys and recoveries.
 */
import { selectMonitoredJobs, storageSettings } from "../../../constructs/jobs/guardian-storage";
import { REHEARSAL_STATUS_VARIABLE } from "../../../contracts/backup-rehearsal";
import { DISK_USAGE_VARIABLE } from "../../../contracts/disk-usage";
import { DECLARED_JOB_PREFIX, JOBS, listJobRecords } from "../../../contracts/services";
import { getBackupNode, type Environment } from "../../../environments/schema";
import { splitBackupWarnings } from "../../../runtime/shared/backup-warnings";
import { parsePastTime } from "../../../runtime/shared/clock-skew";
import {
  assessDiskTrends,
  describeDiskTrend,
  DISK_FULL_FIX_HINT,
  DISK_DISPLAY_NAMES,
  isDiskFullSoon,
  type DiskTrend,
} from "../../../runtime/shared/disk-trend";
import { fingerprintFailureCause } from "../../../runtime/guardian/paging/conditions";
import {
  assessRestoreRehearsals,
  RESTORE_REHEARSAL_DOCS_PATH,
  RESTORE_REHEARSAL_LABELS,
  type RestoreRehearsalAssessment,
} from "../../../runtime/guardian/rehearsals";
import { formatDuration, formatTable } from "../../command/format";
import { gvfxInvocation } from "../../command/invocation";
import { settleAll } from "../../../runtime/shared/settle";
import type { SuggestedCommandLines } from "../../systems/connection";
import type { NomadClient } from "../../systems/nomad/client";
import { type ObservedPlatform, type QueryResult, type StatusProblem } from "./report";
import { formatQueryError } from "./format-status";

export interface StorageStatus {
  readonly rehearsals: readonly RestoreRehearsalAssessment[];
  readonly disks: readonly DiskTrend[];
  /** Periodic jobs whose last run failed or is incomplete. @default none */
  readonly failedRuns?: readonly StatusProblem[];
}

export async function readStorageStatus(
  env: Environment,
  nomad: Pick<NomadClient, "variable" | "lastRuns">,
  now: Date,
): Promise<StorageStatus> {
  const { backupVariable, rehearsals, disks } = storageSettings(env);
  const limits = {
    data: { ...disks.data, node: env.dataPlane.node },
    backup: { ...disks.backup, node: getBackupNode(env).name },
  };
  const monitored = Object.keys(selectMonitoredJobs(listJobRecords(env))).filter(
    (job) => !env.app?.jobs?.[job.slice(DECLARED_JOB_PREFIX.length)]?.paused,
  );
  const [[runs = {}, results = {}, usage = {}], lastRuns] = await settleAll([
    Promise.all([backupVariable, REHEARSAL_STATUS_VARIABLE, DISK_USAGE_VARIABLE].map((path) => nomad.variable(path))),
    nomad.lastRuns(monitored),
  ]);
  const failures = lastRuns.flatMap(({ job, problem, isReported, hasOwnError }) =>
    problem && !(isReported && hasOwnError) ? [{ job, problem, pages: [`failed-run:${job}`] }] : [],
  );
  if ((runs.lastFailure ?? "") > (runs.lastSuccess ?? ""))
    failures.unshift({
      job: JOBS.backup,
      problem: `the backup failed at ${runs.lastFailure}: ${runs.failure}`,
      pages: ["backup:failed"],
    });
  // Drop the warning that the backup ran on the data node: it only repeats that the backup node is down.
  const { others } = splitBackupWarnings(runs);
  if (others.length > 0)
    failures.push({
      job: JOBS.backup,
      problem: `the backup is incomplete: ${others.join("; ")}`,
      pages: others.map((part) => `backup:incomplete:${fingerprintFailureCause(part)}`),
    });
  return {
    failedRuns: failures.map(({ job, problem, pages }) => ({
      what: problem,
      pages,
      help: `${gvfxInvocation(env.name)} logs ${job}`,
    })),
    rehearsals: assessRestoreRehearsals(results, runs, rehearsals, +now),
    disks: assessDiskTrends(usage, limits, +now),
  };
}

export function findStorageProblems(
  { rehearsals, disks, failedRuns = [] }: StorageStatus,
  { nomad }: Pick<ObservedPlatform, "nomad">,
): StatusProblem[] {
  const node = disks.find(({ disk }) => disk === "backup")?.node;
  const isDown = "value" in nomad && !nomad.value.nodes.some(({ name, status }) => name === node && status === "ready");
  const rehearsalFix = isDown
    ? `rehearsals resume when ${node} is up; see docs/runbooks/node-loss.md`
    : RESTORE_REHEARSAL_DOCS_PATH;
  return [
    ...failedRuns,
    ...rehearsals.flatMap(({ repository, state, problem }) =>
      problem
        ? [
            {
              what: problem,
              help: rehearsalFix,
              pages: [`storage:${repository}${state === "failed" ? "" : ":overdue"}`],
            },
          ]
        : [],
    ),
    ...disks.filter(isDiskFullSoon).map((trend) => ({
      what: describeDiskTrend(trend),
      help: DISK_FULL_FIX_HINT,
      pages: [`storage:${trend.disk}:filling`],
    })),
  ];
}

export function listUnmeasuredDisks({ disks }: StorageStatus, help: SuggestedCommandLines): string[] {
  return disks
    .filter(({ state }) => state === "unmeasured")
    .map((trend) => `${describeDiskTrend(trend)}. See: ${help.log(JOBS.backupStream)}`);
}

export function formatStorageSection(storage: QueryResult<StorageStatus>, now: Date): string[] {
  const rows =
    "error" in storage
      ? [[formatQueryError(storage)]]
      : [
          ...storage.value.rehearsals.map((it) => [RESTORE_REHEARSAL_LABELS[it.repository], formatRehearsal(it, +now)]),
          ...storage.value.disks.map(({ disk, text }) => [DISK_DISPLAY_NAMES[disk], text]),
        ];
  return ["", "Rehearsals and disk space", ...formatTable(rows)];
}

function formatRehearsal({ state, lastSuccess }: RestoreRehearsalAssessment, now: number): string {
  if (!lastSuccess) return state === "pending" ? "not yet" : `${state}; none has passed`;
  const age = now - parsePastTime(lastSuccess, now);
  const when = Number.isNaN(age) ? `at ${lastSuccess}` : `${formatDuration(Math.max(0, age))} ago`;
  return state === "passed" ? `passed ${when}` : `${state}; last passed ${when}`;
}
