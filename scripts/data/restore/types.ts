/** The types of a restore: facts about nodes and jobs, requests and plans. */
import type { BackupManifest } from "../../../contracts/backup";
import { hostVolume, STATEFUL_JOBS } from "../../../contracts/volumes";
import { formatAcceptDamageOption, type RestoredDataDefect } from "../../../runtime/restore/damage";
import { shortSnapshotId, type RestorePoint } from "../../../runtime/restore/restore-point";
import type { RecoveryStep } from "../../../runtime/restore/steps";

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
  | { readonly kind: RecoveryStep }
  | { readonly kind: "load-objects" }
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
