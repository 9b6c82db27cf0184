/** Builds a restore's report: the counts and hashes of the restored data, and the timings. */
import type { BackupManifest } from "../../../../contracts/backup";
import type { Environment } from "../../../../environments/schema";
import {
  formatAcceptDamageOption,
  type RestoredDataDefect,
  type RestoredDataDefectKind,
} from "../../../../runtime/restore/damage";
import type { TableFingerprint } from "../../../../runtime/restore/fingerprint";
import { summarizeBuckets } from "../../../../runtime/restore/object-overlay";
import type { RestoreResult, RestoreStepResult } from "../procedure";
import type { BackupStreamReplayRange } from "../../../../runtime/restore/restore-point";
import type { RestoreMode, RestorePlan } from "../types";
import type { WalCommit } from "../../../../runtime/restore/wal-replay";

/** Time by which a scheduled backup may start late, because of Nomad's scheduling and image pulls. */
const START_DELAY_ALLOWANCE_SECONDS = 60;

export const FUTURE_RECOVERY_POINT_WARNING =
  "the recovery point is in the future, so its age is unknown. Fix: synchronize the clocks of the nodes and this machine";

export interface RestoreReport {
  readonly version: 1;
  readonly environment: string;
  readonly mode: RestoreMode;
  readonly verdict: "proven" | "damage accepted" | "not proven" | "broke off";
  readonly snapshot: string;
  readonly from: string;
  readonly target: string;
  readonly startedAt: string;
  readonly finishedAt: string;
  /** The restored data contains everything committed before this time. Undefined if the manifest was not read. */
  readonly recoveryPoint: string | undefined;
  /** The backup stream (WAL and object versions) that was replayed. Absent if only a base backup was restored. */
  readonly replay?: {
    readonly stream: string;
    /** Id of the restic snapshot that held the stream, or "live" if it was read from the node that receives it. */
    readonly source: string;
    /**
     * The last commit replayed from the WAL. Absent if nothing was committed since the base backup began, or if this
     * restore reused data that an earlier one had verified.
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
  readonly steps: readonly RestoreStepResult[];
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
  /** Number of database rows that reference an object in the object store. Each reference was checked. */
  readonly references: number;
  readonly problems: readonly string[];
  /** The corruption checks that this restore ran. */
  readonly checked: readonly ("tables" | "indexes" | "page checksums")[];
  /** The kinds of data corruption that `--accept-damage` allowed, and each defect found. Absent without that option. */
  readonly damage?: {
    readonly accepted: readonly RestoredDataDefectKind[];
    readonly affected: readonly RestoredDataDefect[];
  };
  readonly warnings: readonly string[];
  readonly error: string | undefined;
  readonly next: readonly string[];
}

export function buildRestoreReport(
  env: Pick<Environment, "name" | "dataPlane">,
  plan: RestorePlan,
  execution: RestoreResult,
  startedAt: Date,
  finishedAt: Date,
  planned: { readonly warnings?: readonly string[]; readonly damage?: readonly RestoredDataDefect[] } = {},
): RestoreReport {
  const { request } = plan;
  const manifest = execution.files?.manifest;
  const { replay, accept } = request.point;
  const { fingerprint } = execution;
  const recoveryPoint = replay?.to.toISOString() ?? manifest?.postgres.startedAt;
  const age = recoveryPoint === undefined ? undefined : (startedAt.getTime() - Date.parse(recoveryPoint)) / 1_000;
  const inFuture = age !== undefined && -age > env.dataPlane.backup.maxLag.seconds;
  // A test restore (`--rehearse`) must measure the RPO, which is impossible if the recovery point is in the future.
  const success = accept ? "damage accepted" : inFuture && request.mode === "rehearse" ? "not proven" : "proven";
  const buckets = manifest?.objects ?? {};
  const inventory = (execution.stream ?? (accept && execution.files))?.inventory;
  const steps = execution.steps.filter(({ step }) => step !== "remove");
  return {
    version: 1,
    environment: env.name,
    mode: request.mode,
    verdict: execution.outcome === "done" ? success : execution.outcome === "not-proven" ? "not proven" : "broke off",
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
      fingerprint && {
        version: fingerprint.version,
        systemIdentifier: fingerprint.systemIdentifier,
        files: manifest.postgres.files,
        bytes: manifest.postgres.bytes,
      },
    layout: fingerprint?.layout,
    convex: fingerprint?.convex ?? [],
    tables: fingerprint?.tables ?? [],
    objects: Object.entries(inventory ? summarizeBuckets(inventory, buckets) : buckets).map(
      ([bucket, { objects, bytes, digest }]) => ({
        bucket,
        objects,
        bytes,
        digest,
      }),
    ),
    references: fingerprint?.references.length ?? 0,
    problems: execution.problems,
    checked: fingerprint ? ["tables", "indexes", ...(fingerprint.checksums ? ["page checksums" as const] : [])] : [],
    damage: accept && { accepted: accept, affected: planned.damage ?? execution.damage },
    warnings: [
      ...(planned.warnings ?? []),
      ...(inFuture ? [FUTURE_RECOVERY_POINT_WARNING] : []),
      ...listVerificationWarnings(execution, accept),
    ],
    error: execution.error,
    next: execution.next,
  };
}

function listVerificationWarnings(
  { fingerprint, stream }: RestoreResult,
  accepted: readonly RestoredDataDefectKind[] = [],
): string[] {
  const warnings: string[] = [];
  if (fingerprint?.checksums === false)
    warnings.push(
      "the database has no data checksums, so a changed byte in a row goes unnoticed. Fix: docs/guides/maintenance.md#postgres",
    );
  if (fingerprint?.unreadable.length)
    warnings.push("not all tables are readable, so the counts, hashes and object references are incomplete");
  if (stream?.clockStepped)
    warnings.push(
      "the data node's clock stepped back; everything written before the step is restored, whatever its time",
    );
  if (stream?.unmarked && !accepted.includes("unmarked-wal"))
    warnings.push(
      `the WAL holds ${stream.unmarked.commits} newer commits, up to ${stream.unmarked.lastCommit.time}, whose objects ` +
        `may be missing; to restore them too: ${formatAcceptDamageOption(["unmarked-wal", "missing-objects"], accepted)}`,
    );
  return warnings;
}

/**
 * Returns the maximum acceptable age of the recovery point in seconds, or undefined if the operator chose an earlier
 * time.
 */
function maxRecoveryPointAge(
  { dataPlane: { backup } }: Pick<Environment, "dataPlane">,
  { startedAt, finishedAt }: BackupManifest,
  replay: BackupStreamReplayRange | undefined,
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
