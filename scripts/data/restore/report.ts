/** Builds a restore's report: the counts and hashes of the restored data, and the timings. */
import type { BackupManifest } from "../../../contracts/backup";
import type { Environment } from "../../../environments/schema";
import type { TableFingerprint } from "./fingerprint";
import { summarizeBuckets } from "./object-overlay";
import type { RestoreResult, StepRecord } from "./procedure";
import type { BackupStreamReplay, RestoreMode, RestorePlan } from "./types";
import type { WalCommit } from "./wal-replay";

/** Allowance for scheduling and image pulls between a backup's due time and its start. */
const START_DELAY_ALLOWANCE_SECONDS = 60;

export interface RestoreReport {
  readonly version: 1;
  readonly environment: string;
  readonly mode: RestoreMode;
  readonly verdict: "proven" | "not proven" | "broke off";
  readonly snapshot: string;
  readonly from: string;
  readonly target: string;
  readonly startedAt: string;
  readonly finishedAt: string;
  /** The restored data contains everything committed before this time. Undefined if the manifest was not read. */
  readonly recoveryPoint: string | undefined;
  /** The stream that was replayed. Absent if only a base backup was restored. */
  readonly replay?: {
    readonly stream: string;
    /** A stream snapshot's id, or "live". */
    readonly source: string;
    /**
     * The last replayed commit. Absent if nothing was committed since the base backup began, or an earlier run verified
     * the data.
     */
    readonly lastCommit?: WalCommit;
  };
  /** Age of the recovery point when the restore began: the measured RPO. */
  readonly recoveryPointAgeSeconds: number | undefined;
  /**
   * Maximum acceptable age of the newest recovery point: `maxLag` for the live backup stream, otherwise the backup
   * interval plus one backup's duration. One minute is added in both cases.
   */
  readonly recoveryPointLimitSeconds: number | undefined;
  /** The measured RTO: time until the data is verified and, for an in-place restore, in use again. */
  readonly recoverySeconds: number;
  readonly steps: readonly StepRecord[];
  readonly postgres:
    | { readonly version: string; readonly systemIdentifier: string; readonly files: number; readonly bytes: number }
    | undefined;
  readonly layout: string | undefined;
  /** Document count and hash of each Convex table. */
  readonly convex: readonly TableFingerprint[];
  readonly tables: readonly TableFingerprint[];
  readonly objects: readonly {
    readonly bucket: string;
    readonly objects: number;
    readonly bytes: number;
    readonly digest: string;
  }[];
  /** Number of rows that reference an object. Each reference was checked. */
  readonly references: number;
  readonly problems: readonly string[];
  readonly error: string | undefined;
  readonly next: readonly string[];
}

export function buildRestoreReport(
  env: Pick<Environment, "name" | "dataPlane">,
  plan: RestorePlan,
  execution: RestoreResult,
  startedAt: Date,
  finishedAt: Date,
): RestoreReport {
  const { request } = plan;
  const manifest = execution.files?.manifest;
  const { replay } = request.point;
  const recoveryPoint = replay?.to.toISOString() ?? manifest?.postgres.startedAt;
  const age = recoveryPoint === undefined ? undefined : (startedAt.getTime() - Date.parse(recoveryPoint)) / 1_000;
  const buckets = manifest?.objects ?? {};
  const steps = execution.steps.filter(({ step }) => step !== "remove");
  return {
    version: 1,
    environment: env.name,
    mode: request.mode,
    verdict: execution.outcome === "done" ? "proven" : execution.outcome === "not-proven" ? "not proven" : "broke off",
    snapshot: request.point.id,
    from: request.from.kind === "s3" ? "s3" : request.from.node,
    target: request.target,
    startedAt: startedAt.toISOString(),
    finishedAt: finishedAt.toISOString(),
    recoveryPoint,
    replay: replay && {
      stream: replay.stream,
      source: replay.source.kind === "live" ? "live" : replay.source.id,
      lastCommit: execution.stream?.lastCommit,
    },
    recoveryPointAgeSeconds: age === undefined ? undefined : Math.max(0, Math.round(age)),
    recoveryPointLimitSeconds: manifest && maxRecoveryPointAge(env, manifest, replay),
    recoverySeconds: Math.round(steps.reduce((total, { seconds }) => total + seconds, 0) * 10) / 10,
    steps: execution.steps,
    postgres: manifest &&
      execution.fingerprint && {
        version: execution.fingerprint.version,
        systemIdentifier: execution.fingerprint.systemIdentifier,
        files: manifest.postgres.files,
        bytes: manifest.postgres.bytes,
      },
    layout: execution.fingerprint?.layout,
    convex: execution.fingerprint?.convex ?? [],
    tables: execution.fingerprint?.tables ?? [],
    objects: Object.entries(execution.stream ? summarizeBuckets(execution.stream.inventory, buckets) : buckets).map(
      ([bucket, { objects, bytes, digest }]) => ({
        bucket,
        objects,
        bytes,
        digest,
      }),
    ),
    references: execution.fingerprint?.references.length ?? 0,
    problems: execution.problems,
    error: execution.error,
    next: execution.next,
  };
}

/**
 * Returns the maximum acceptable age of the recovery point in seconds, or undefined if the operator chose an earlier
 * time.
 */
function maxRecoveryPointAge(
  { dataPlane: { backup } }: Pick<Environment, "dataPlane">,
  { startedAt, finishedAt }: BackupManifest,
  replay: BackupStreamReplay | undefined,
): number | undefined {
  if (replay && replay.to < replay.until) return undefined;
  if (replay?.source.kind === "live") return backup.maxLag.seconds + START_DELAY_ALLOWANCE_SECONDS;
  return Math.round(
    backup.interval.seconds + (Date.parse(finishedAt) - Date.parse(startedAt)) / 1_000 + START_DELAY_ALLOWANCE_SECONDS,
  );
}

/** Returns whether a rehearsal found the newest recovery point to be older than the backup schedule allows. */
export function isRecoveryPointTooOld({
  mode,
  recoveryPointAgeSeconds: age,
  recoveryPointLimitSeconds: limit,
}: RestoreReport): boolean {
  return mode === "rehearse" && age !== undefined && limit !== undefined && age > limit;
}
