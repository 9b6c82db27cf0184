/** A recovery point: a base backup, and the part of a stream that is replayed on it. */
import type { RestoredDataDefectKind } from "./damage";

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

/** Returns a snapshot id's first eight digits, as restic prints it. */
export function shortSnapshotId({ id }: Pick<RestorePoint, "id">): string {
  return id.slice(0, 8);
}

/** Returns the point in time to which a restore point recovers the data. */
export function recoveryTargetTime({ time, replay }: RestorePoint): Date {
  return replay?.to ?? time;
}
