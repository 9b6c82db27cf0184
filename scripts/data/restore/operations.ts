/**
 * The interface for a restore's side effects, which tests replace with a double, and the results of its verification
 * steps.
 */
import type { BackupManifest, InventoryLine } from "../../../contracts/backup";
import type { RestoredDataDefect } from "../../../runtime/restore/damage";
import type { DatabaseFingerprint } from "../../../runtime/restore/fingerprint";
import type { RestoreStep } from "./types";
import type { CommitsAfterLastRecoveryPoint, WalReplayEnd } from "../../../runtime/restore/wal-replay";

/** Result of verifying a base backup's restored files. */
export interface RestoredFilesVerificationResult {
  readonly manifest: BackupManifest;
  readonly inventory: readonly InventoryLine[];
  readonly problems: readonly string[];
  /** Objects that are missing or changed. */
  readonly objectProblems?: readonly string[];
}

/** Result of verifying the WAL and object versions that were backed up after a base backup. */
export interface BackupStreamVerificationResult extends WalReplayEnd {
  /** The objects that the object store held at the restore's target time. */
  readonly inventory: readonly InventoryLine[];
  /** Number of objects that come from the continuous backup stream instead of the base backup. */
  readonly mirrored: number;
  /** Objects that are missing or changed. */
  readonly objectProblems?: readonly string[];
  /**
   * WAL commits that are newer than the backup stream's last recorded recovery point. Replayed only with
   * `--accept-damage unmarked-wal`.
   */
  readonly unmarked?: CommitsAfterLastRecoveryPoint;
}

export interface DatabaseVerificationResult extends DatabaseFingerprint {
  /** Findings of pg_amcheck and pg_checksums. */
  readonly corruption: readonly string[];
  /** Errors from queries of the restored tables. If there are any, the row counts and hashes are incomplete. */
  readonly unreadable: readonly string[];
  /** Whether the cluster has data checksums. */
  readonly checksums: boolean;
}

export interface RestoreOperations {
  pull(images: readonly string[]): Promise<void>;
  /**
   * Copies the backup into the restore's folder.
   * @param onBytes receives the number of bytes transferred since its previous call
   */
  fetch(step: Extract<RestoreStep, { readonly kind: "fetch" }>, onBytes: (count: number) => void): Promise<void>;
  /** Reads and hashes everything that was restored, and compares it with the backup's manifests. */
  checkFiles(): Promise<RestoredFilesVerificationResult>;
  /**
   * Verifies the streamed WAL and objects up to the target time, and merges them into the base backup's files.
   * @throws VerificationFailed
   */
  checkStream(base: RestoredFilesVerificationResult): Promise<BackupStreamVerificationResult>;
  /**
   * Starts Postgres on the restored files, replays the WAL, reads every row, and checks pages and indexes.
   * @throws VerificationFailed if Postgres rejects the files
   */
  verifyDatabase(end?: WalReplayEnd): Promise<DatabaseVerificationResult>;
  /** Loads the objects into a new object store and reads them back. @returns mismatches with the backup's list */
  loadObjects(proof: Pick<RestoredFilesVerificationResult, "inventory">): Promise<readonly string[]>;
  markVerified(damage: readonly RestoredDataDefect[]): Promise<void>;
  /**
   * Stops running backups, because a backup taken during a restore would mix old and restored data.
   * @returns their ids
   */
  stopBackups(): Promise<readonly string[]>;
  /**
   * Stops the given jobs, starting with those that write to the databases.
   * @param lostNode the former data node, if it is down
   */
  stopJobs(jobs: readonly string[], lostNode?: string): Promise<void>;
  /** Lists the containers and processes that still use a volume that is about to be replaced. */
  volumeUsers(): Promise<readonly string[]>;
  swap(): Promise<void>;
  startJobs(jobs: readonly string[]): Promise<void>;
  remove(): Promise<void>;
  /** Removes the containers and secrets that an interrupted step left on the nodes. Never throws. */
  cleanUp(): Promise<void>;
}
