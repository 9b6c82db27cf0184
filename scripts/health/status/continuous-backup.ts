/** Evaluates the continuous backup for `gvfx status`: its recoverable range, lag and problems. */
import { BACKUP_STATUS_VARIABLE, type BackupStatus } from "../../../contracts/backup";
import { STREAM_REPORT_SECONDS, STREAM_STATUS_VARIABLE, type StreamStatus } from "../../../contracts/backup-stream";
import { JOBS } from "../../../contracts/services";
import { Duration } from "../../../contracts/units";
import { getBackupNode, type Environment } from "../../../environments/schema";
import { CLOCK_SKEW_FIX_HINT, isInFuture, parsePastTime } from "../../../runtime/shared/clock-skew";
import { formatRange } from "../../../runtime/restore/ranges";
import type { SuggestedCommandLines } from "../../systems/connection";
import type { NomadClient } from "../../systems/nomad/client";
import { formatBytes, formatDuration } from "../../command/format";
import { type ObservedPlatform, type StatusProblem } from "./report";

/**
 * Age at which the status report of the WAL streaming job counts as stale. Allows for a Nomad leader election and for
 * this machine's clock skew.
 */
const STALE_AFTER = Duration.seconds(6 * STREAM_REPORT_SECONDS);

interface BackupReports {
  readonly runs: BackupStatus;
  readonly stream: StreamStatus;
  /**
   * When the gvfx-backup-stream job was first deployed. Absent if unknown, or once the job has started streaming WAL.
   */
  readonly deployedAt?: Date;
}

export interface ContinuousBackupStatus {
  /** State of the continuous backup. `starting` means a new WAL stream whose first base backup is not overdue yet. */
  readonly state: "streaming" | "starting" | "unhealthy";
  /** The newest time range that point-in-time recovery can restore. Absent until the WAL stream has a base backup. */
  readonly range?: { readonly from: Date; readonly until: Date };
  /** Age of the newest recovery point; absent when there is none. */
  readonly lagSeconds?: number;
  /** Estimated bytes that an unfinished off-site backup copy has yet to upload. */
  readonly offSiteBacklogBytes?: number;
  /** Set while the backup node is down, in which case backups are stored on the data node. */
  readonly singleNode?: { readonly node: string; readonly offSite: boolean };
  readonly problem?: StatusProblem;
}

export async function readBackupReports(nomad: NomadClient): Promise<BackupReports> {
  const [runs = {}, stream = {}] = await Promise.all(
    [BACKUP_STATUS_VARIABLE, STREAM_STATUS_VARIABLE].map((path) => nomad.variable(path)),
  );
  return { runs, stream, deployedAt: stream.stream ? undefined : await nomad.createdAt(JOBS.backupStream) };
}

/** Parses a timestamp. Returns NaN if it is missing or invalid, so that every comparison with it is false. */
const parseTime = (text: string | undefined): number => Date.parse(text ?? "");

/** Parses a WAL stream's start time from its id, which has the form YYYYMMDDhhmmss. */
const streamStartTime = (id: string): number =>
  parseTime(id.replace(/^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)$|.*/, "$1-$2-$3T$4:$5:$6Z"));

/** Derives the continuous backup's state, range, lag and problem from its jobs' reports. Performs no I/O. */
export function assessContinuousBackup(
  env: Environment,
  { runs, stream, deployedAt }: BackupReports,
  { nomad }: Pick<ObservedPlatform, "nomad">,
  help: SuggestedCommandLines,
  now: Date,
): ContinuousBackupStatus {
  const { maxLag, lateAfter, s3 } = env.dataPlane.backup;
  const [reportedAt, until, stored] = [stream.reportedAt, stream.until, runs.recoveryPoint].map((text) =>
    parsePastTime(text, +now),
  );
  const from = parseTime(runs.recoverableFrom);
  const futureTime = [stream.until, stream.reportedAt].find((text) => isInFuture(parseTime(text), +now));
  const isFresh = +now - reportedAt <= STALE_AFTER.milliseconds;
  // If the WAL streaming job reported recently, measure the backup lag as of that report. Using the current time would
  // overstate the lag, because more WAL has been streamed since.
  const markAge = (isFresh ? reportedAt : +now) - until;
  const lags = [stream.base ? markAge : NaN, +now - stored].filter(Number.isFinite);
  const age = +now - (stream.stream ? streamStartTime(stream.stream) : (deployedAt?.getTime() ?? NaN));
  const isNew = !stream.base && age <= maxLag.milliseconds;

  /** Returns the problem, the key of its condition in the page `backup-stream`, and the job that can fix it. */
  function findProblem(): readonly [what: string, condition?: "silent" | "chain" | "lag", job?: string] | undefined {
    const why = stream.problem ? ` (${stream.problem})` : "";
    if (futureTime)
      return [
        `${JOBS.backupStream} reports ${futureTime}, in the future, so its lag is unknown`,
        isFresh ? undefined : "silent",
      ];
    if (!stream.reportedAt) return isNew ? undefined : [`${JOBS.backupStream} has never reported`, "silent"];
    if (!isFresh) return [`${JOBS.backupStream} has not reported since ${stream.reportedAt}`, "silent"];
    // Ignore a gap in the WAL that is older than the current recoverable range. The status report keeps listing the
    // latest gap even after backups have recovered.
    if (!stream.base && stream.brokenAt && !(parseTime(stream.brokenAt) < from))
      return [
        `the WAL chain broke at ${stream.brokenAt} (${stream.broken}), and there is no new base backup yet`,
        "chain",
        JOBS.backup,
      ];
    if (Number.isNaN(markAge)) return isNew ? undefined : [`nothing has been received${why}`, "lag"];
    if (markAge > maxLag.milliseconds)
      return [
        `the lag is ${formatDuration(markAge)}, over the limit of ${formatDuration(maxLag.milliseconds)}${why}`,
        "lag",
      ];
    if (stream.base || age <= lateAfter.milliseconds) return undefined;
    return [
      `the stream has had no base backup for over ${formatDuration(lateAfter.milliseconds)}, so it cannot be restored`,
      undefined,
      JOBS.backup,
    ];
  }

  const [what, condition, job = JOBS.backupStream] = findProblem() ?? [];
  const isUp = (node: string): boolean =>
    "value" in nomad && nomad.value.nodes.some(({ name, status }) => name === node && status === "ready");
  return {
    state: what ? "unhealthy" : stream.base ? "streaming" : "starting",
    ...(stream.base &&
      runs.stream === stream.stream &&
      // After a backup on the data node, the stream's own node may be gone.
      (isFresh || runs.node !== env.dataPlane.node) &&
      from <= until && { range: { from: new Date(from), until: new Date(until) } }),
    ...(lags.length > 0 && { lagSeconds: Math.max(0, Math.min(...lags)) / 1_000 }),
    ...(runs.backlogBytes && { offSiteBacklogBytes: Number(runs.backlogBytes) }),
    ...(isUp(env.dataPlane.node) &&
      !isUp(getBackupNode(env).name) && { singleNode: { node: env.dataPlane.node, offSite: s3 !== undefined } }),
    ...(what && {
      problem: {
        what: `continuous backup: ${what}`,
        help: futureTime ? CLOCK_SKEW_FIX_HINT : help.job(job),
        pages: condition && [`backup-stream:${condition}`],
      },
    }),
  };
}

/** Formats the continuous backup's state as rows of the status table. */
export function formatContinuousBackupRows({
  state,
  range,
  lagSeconds,
  offSiteBacklogBytes: backlog,
  singleNode,
}: ContinuousBackupStatus): string[][] {
  const withoutRange =
    state === "starting"
      ? "no range yet: a new stream waits for its base backup"
      : "no current range; `data backups` lists earlier ones";
  const rows = [
    ["recoverable", range ? formatRange(range) : withoutRange],
    ["lag", lagSeconds === undefined ? "no recovery point yet" : formatDuration(lagSeconds * 1_000)],
    ...(backlog ? [["off-site backlog", `about ${formatBytes(backlog)}`]] : []),
  ];
  if (!singleNode) return rows;
  const copy = singleNode.offSite ? "and copied to S3" : "AND NOWHERE ELSE: set dataPlane.backup.s3";
  return [
    ...rows,
    ["one app node left", `no continuous backup; base backups are stored on ${singleNode.node} ${copy}`],
  ];
}
