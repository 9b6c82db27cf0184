/** The types of a restore: recovery points, facts about nodes and jobs, requests and plans. */
import type { BackupManifest } from "../../../contracts/backup";
import { hostVolume, STATEFUL_JOBS } from "../../../contracts/volumes";
import {
  formatAcceptDamageOption,
  type RestoredDataDefect,
  type RestoredDataDefectKind,
} from "../../../runtime/restore/damage";

/** One backup that can be restored. */
export interface RestorePoint {
  /** The restic snapshot's id, as 64 hex digits. */
  readonly id: string;
  /** When the backup run began storing the snapshot. The data is slightly older: the manifest has the exact time. */
  readonly time: Date;
  /** The stream to replay after the base backup. Absent if only the base backup is restored. */
  readonly replay?: BackupStreamReplayRange;
  /** The kinds of data corruption that `--accept-damage` allows. Absent if the data must be intact. */
  readonly accept?: readonly RestoredDataDefectKind[];
}

/** The part of a stream (WAL and object versions) that is applied to a base backup to reach a later time. */
export interface BackupStreamReplayRange {
  /** The stream's id. */
  readonly stream: string;
  /**
   * Id of the backup run that took the base backup from which the WAL and objects in `source` continue. The restore
   * itself may start from a later base backup.
   */
  readonly base: string;
  /** Where the WAL and objects are read: a restic snapshot, or the folder in which a node receives them. */
  readonly source:
    { readonly kind: "snapshot"; readonly id: string } | { readonly kind: "live"; readonly node: string };
  /**
   * Latest recoverable time in the source when the restore point was chosen. The corresponding LSN is read when the
   * stream is fetched.
   */
  readonly until: Date;
  /** The recovery point: what was committed up to this time is restored. Not after `until`. */
  readonly to: Date;
  /**
   * Id of the stream's newest restic snapshot. It supplies the saved state of Nomad, Consul and Vault when `source` is
   * a folder on a node, which lacks that state.
   * @default the base backup supplies that state
   */
  readonly cluster?: string;
  /**
   * Size in bytes of the streamed WAL and objects in `source`, for the disk space estimate.
   * @default unknown
   */
  readonly bytes?: number;
}

/** Where the repository is read: on the disk of an app node, or at the environment's S3 address. */
export type BackupRepositoryLocation = { readonly kind: "local"; readonly node: string } | { readonly kind: "s3" };

/**
 * What happens to the data after it is restored to a separate folder and verified. `beside`: it stays there.
 * `in-place`: it replaces the live data. `rehearse`: it is removed.
 */
export type RestoreMode = "beside" | "in-place" | "rehearse";

/** Names of the host volumes that a restore creates. Each is a folder in the node's volumesRoot. */
export const RESTORED_VOLUMES: readonly string[] = STATEFUL_JOBS.map(hostVolume);

export interface VolumeFacts {
  readonly name: string;
  readonly path: string;
  readonly state: "missing" | "empty" | "filled";
  /** Whether the volume is a mount point, which cannot be renamed. */
  readonly mountPoint: boolean;
  /** Containers and processes that use the volume. */
  readonly usedBy: readonly string[];
}

/** A chosen restore point with its source and manifest, from which a restore is planned. */
export interface RestorePointWithSource {
  readonly point: RestorePoint;
  readonly from: BackupRepositoryLocation;
  readonly manifest: BackupManifest;
  /** Data defects that `--accept-damage` allowed in an earlier restore. Set only when its folder is reused. */
  readonly damage?: readonly RestoredDataDefect[];
}

/**
 * A folder that a restore created on a node. An `unfinished` one is unusable; a `proven` one is verified and can
 * replace the live data; a `damaged` one can too, but only with the same `--accept-damage` value.
 */
export interface RestoreFolderFacts {
  readonly path: string;
  /** The part of the folder's name after RESTORE_FOLDER_PREFIX. */
  readonly shortId: string;
  readonly state: "unfinished" | "proven" | "damaged";
  /**
   * Whether a restore was interrupted while replacing the live volumes with the restored volumes in this folder. If so,
   * the live volumes may be inconsistent, and no job may start on them.
   */
  readonly begun: boolean;
  /**
   * Identifies the backup that was restored into this folder. It is read from a file in the folder, so that the restore
   * can finish without the backup repository. Absent if the folder is unverified or the file is unreadable.
   */
  readonly record?: RestorePointWithSource;
}

/** The run that holds a node's restore lock, as recorded in the lock file. */
export interface RestoreLockOwner {
  readonly run: string;
  /** Host name of the operator's machine. */
  readonly host: string;
  /** When the lock was acquired, in ISO 8601. */
  readonly since: string;
}

export interface NodeFacts {
  readonly name: string;
  readonly volumesRoot: string;
  readonly freeBytes: number;
  /** Programs that a restore needs but the node lacks. */
  readonly missingPrograms: readonly string[];
  /** References of images that are not on the node yet. */
  readonly missingImages: readonly string[];
  /** Whether the node has a backup repository on its disk. */
  readonly hasRepository: boolean;
  readonly volumes: readonly VolumeFacts[];
  readonly restored: readonly RestoreFolderFacts[];
  /** Folders of old data that in-place restores and undos have kept. */
  readonly keptAside: readonly string[];
  /** Whether an `--undo` was started and has not finished. */
  readonly undoing: boolean;
  /** The run that holds the node's restore lock, if any. */
  readonly owner: RestoreLockOwner | undefined;
  /** Containers left by restore runs other than the one that holds the node's restore lock. */
  readonly restoreContainers: readonly string[];
}

export interface UnreachableNode {
  readonly name: string;
  /** The error that prevented the node's inspection. */
  readonly silent: string;
}

/** The state of a data-plane or app job in Nomad. */
export interface JobFacts {
  readonly id: string;
  readonly state: "running" | "stopped" | "absent";
  /** The node to which the job, as currently registered in Nomad, is pinned. */
  readonly node: string | undefined;
  /** For Postgres: the registered job's image. */
  readonly image?: string;
}

/** The facts about nodes, jobs and backup size from which a restore is planned. */
export interface RestoreFacts {
  readonly environment: string;
  /** Command prefix that runs the CLI, for messages: "npm run gvfx --". */
  readonly gvfx: string;
  /** Name of the data node, according to the environment file. */
  readonly dataNode: string;
  readonly nodes: readonly (NodeFacts | UnreachableNode)[];
  /** Total size of the restore point in bytes, including `objectBytes`. */
  readonly bytes: number;
  readonly objectBytes: number;
  /**
   * The jobs' states, or why they are unknown. Undefined unless the restore is in place, because only then is Nomad
   * queried.
   */
  readonly jobs: readonly JobFacts[] | { readonly unknown: string } | undefined;
}

export interface RestoreRequest {
  readonly mode: RestoreMode;
  readonly point: RestorePoint;
  readonly target: string;
  readonly from: BackupRepositoryLocation;
  /** Id of a crashed restore run whose lock on the target node this restore takes over (`--take-over`). */
  readonly takeOver?: string;
}

/** One step of a restore plan. */
export type RestoreStep =
  | { readonly kind: "pull"; readonly node: string; readonly images: readonly string[] }
  | {
      readonly kind: "fetch";
      readonly from: BackupRepositoryLocation;
      readonly node: string;
      readonly way: "same-node" | "stream" | "s3";
    }
  | { readonly kind: "check-files" }
  | { readonly kind: "check-stream" }
  | { readonly kind: "prove-database" }
  | { readonly kind: "load-objects" }
  | { readonly kind: "prove-references" }
  | { readonly kind: "mark-proven" | "mark-damaged" }
  | { readonly kind: "stop-backups" }
  | { readonly kind: "stop-jobs"; readonly jobs: readonly string[]; readonly lostNode?: string }
  | { readonly kind: "prove-idle" }
  | { readonly kind: "swap" }
  | { readonly kind: "start-jobs"; readonly jobs: readonly string[] }
  | { readonly kind: "remove" };

export interface RestorePlan {
  readonly request: RestoreRequest;
  /** Name of the environment, which suggested commands pass to `--confirm`. */
  readonly environment: string;
  /** Whether an earlier run stopped partway through replacing the volumes. If so, no job may start yet. */
  readonly begun: boolean;
  /** The folder on the target node into which the data is restored. */
  readonly folder: string;
  readonly steps: readonly RestoreStep[];
  /** Warnings and follow-up steps for the operator. */
  readonly notes: readonly string[];
}

/** A problem that blocks a restore, and its fix. */
export interface RestoreProblem {
  readonly what: string;
  readonly fix: string;
}

export function isUnreachableNode(node: NodeFacts | UnreachableNode): node is UnreachableNode {
  return "silent" in node;
}

/** Returns a snapshot id's first eight digits, as restic prints it. */
export function shortSnapshotId({ id }: Pick<RestorePoint, "id">): string {
  return id.slice(0, 8);
}

/** Returns the point in time to which a restore point recovers the data. */
export function recoveryTargetTime({ time, replay }: RestorePoint): Date {
  return replay?.to ?? time;
}

/**
 * Returns the complete command line that restores the requested point in place.
 * @param gvfx command prefix that runs the CLI
 */
export function inPlaceRestoreCommandLine(
  gvfx: string,
  environment: string,
  { point, target, from }: Pick<RestoreRequest, "point" | "target" | "from">,
): string {
  const time = point.replay ? ` --time ${point.replay.to.toISOString()}` : "";
  const accept = point.accept ? ` ${formatAcceptDamageOption(point.accept)}` : "";
  const place = from.kind === "s3" ? "s3" : from.node;
  return `${gvfx} data restore --in-place --snapshot ${shortSnapshotId(point)}${time}${accept} --from ${place} --node ${target} --confirm ${environment}`;
}

/** Returns the command line that removes the folders that restores left on a node. */
export function discardOldDataCommandLine(
  gvfx: string,
  environment: string,
  node: string,
  what: "all" | "beside" = "all",
): string {
  return `${gvfx} data restore --discard-old ${what === "beside" ? "--beside " : ""}--node ${node} --confirm ${environment}`;
}

/** Name prefix of a restore's folder on a node. The rest of the name comes from `restoreFolderSuffix`. */
export const RESTORE_FOLDER_PREFIX = "gvfx-restore-";

/**
 * Builds the suffix of a restore's folder name from the base backup's short id, the target time and the
 * `--accept-damage` kinds, so that data verified for one request is never used for another.
 */
export function restoreFolderSuffix(point: Omit<RestorePoint, "time">): string {
  const time = point.replay ? [point.replay.to.toISOString().replace(/[-:.]/g, "")] : [];
  return [shortSnapshotId(point), ...time, ...(point.accept ?? [])].join("-");
}

export function restoreFolder(volumesRoot: string, point: Omit<RestorePoint, "time">): string {
  return `${volumesRoot}/${RESTORE_FOLDER_PREFIX}${restoreFolderSuffix(point)}`;
}
