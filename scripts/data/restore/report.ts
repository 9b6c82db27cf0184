/** The report of a restore: what was restored, by counts and hashes, and how long it took. */
import type { BackupManifest } from "../../../contracts/backup";
import type { Environment } from "../../../environments/schema";
import type { TableFingerprint } from "./fingerprint";
import { summarizeBuckets } from "./object-overlay";
import type { Execution, StepRecord } from "./procedure";
import type { Replay, RestoreMode, RestorePlan } from "./types";
import type { Commit } from "./wal-replay";

/** Between a run's turn and its start: what a scheduler and a pull may take. */
const LATE_SECONDS = 60;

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
  /** Everything committed before this moment is in what was restored; undefined when its manifest was not read. */
  readonly recoveryPoint: string | undefined;
  /** Absent when a base backup was restored alone. */
  readonly replay?: {
    readonly stream: string;
    /** A stream snapshot's id, or "live". */
    readonly source: string;
    /** Absent when nothing was committed since the base backup began, or an earlier run verified the data. */
    readonly lastCommit?: Commit;
  };
  /** How old that was when the restore began: what a loss at that moment would have cost. */
  readonly recoveryPointAgeSeconds: number | undefined;
  /** The age that the newest point may have: maxLag for the live stream, otherwise the interval and a run; and a minute. */
  readonly recoveryPointLimitSeconds: number | undefined;
  /** From the start to data that is proven and, in place, used again. */
  readonly recoverySeconds: number;
  readonly steps: readonly StepRecord[];
  readonly postgres:
    | { readonly version: string; readonly systemIdentifier: string; readonly files: number; readonly bytes: number }
    | undefined;
  readonly layout: string | undefined;
  /** Of Convex, by documents. */
  readonly convex: readonly TableFingerprint[];
  readonly tables: readonly TableFingerprint[];
  readonly objects: readonly {
    readonly bucket: string;
    readonly objects: number;
    readonly bytes: number;
    readonly digest: string;
  }[];
  /** Rows that name an object; each was looked up. */
  readonly references: number;
  readonly problems: readonly string[];
  readonly error: string | undefined;
  readonly next: readonly string[];
}

export function restoreReport(
  env: Pick<Environment, "name" | "dataPlane">,
  plan: RestorePlan,
  execution: Execution,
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
    recoveryPointLimitSeconds: manifest && allowedAge(env, manifest, replay),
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

/** In seconds. Undefined for a time that the operator chose. */
function allowedAge(
  { dataPlane: { backup } }: Pick<Environment, "dataPlane">,
  { startedAt, finishedAt }: BackupManifest,
  replay: Replay | undefined,
): number | undefined {
  if (replay && replay.to < replay.until) return undefined;
  if (replay?.source.kind === "live") return backup.maxLag.seconds + LATE_SECONDS;
  return Math.round(backup.interval.seconds + (Date.parse(finishedAt) - Date.parse(startedAt)) / 1_000 + LATE_SECONDS);
}

/** A newest restore point that is older than the backups' interval explains. */
export function isLate({
  mode,
  recoveryPointAgeSeconds: age,
  recoveryPointLimitSeconds: limit,
}: RestoreReport): boolean {
  return mode === "rehearse" && age !== undefined && limit !== undefined && age > limit;
}
