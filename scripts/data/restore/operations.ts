/** The interface for a restore's side effects, which tests replace with a double. */
import type { RestoredDataDefect } from "../../../runtime/restore/damage";
import type { RecoveryOperations, RestoredFilesVerificationResult } from "../../../runtime/restore/operations";
import type { RestoreStep } from "./types";

export interface RestoreOperations extends RecoveryOperations {
  pull(images: readonly string[]): Promise<void>;
  /**
   * Copies the backup into the restore's folder.
   * @param onBytes receives the number of bytes transferred since its previous call
   */
  fetch(step: Extract<RestoreStep, { readonly kind: "fetch" }>, onBytes: (count: number) => void): Promise<void>;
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
