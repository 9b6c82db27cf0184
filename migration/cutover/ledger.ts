/** The append-only log of a cutover, with a lock that excludes a second operator. */
import type { LedgerEntry, LedgerEntryBody, LedgerHead } from "./ledger-entry";

export interface CutoverLedger {
  /**
   * Returns all entries, oldest first.
   * @throws Error if the ledger cannot be read, or was edited manually
   */
  entries(): Promise<readonly LedgerEntry[]>;
  /**
   * Appends an entry, and resolves once it is stored.
   * @throws LedgerConflictError if another operator has appended an entry since `after`
   */
  append(after: LedgerHead, body: LedgerEntryBody): Promise<LedgerEntry>;
  /** Acquires the ledger's lock, or returns its current holder. The lock expires if the holding process dies. */
  lock(): Promise<HeldLedgerLock | CompetingLedgerLockHolder>;
}

export interface HeldLedgerLock {
  readonly held: true;
  /** Aborted when the lock is lost. The run must make no further changes after that. */
  readonly signal: AbortSignal;
  release(): Promise<void>;
}

/** The operator who holds the ledger's lock, returned when it could not be acquired. */
export interface CompetingLedgerLockHolder {
  readonly held: false;
  /** The lock's holder, such as "user@host, process 4711". */
  readonly who: string;
  /** When the lock was acquired, as an ISO 8601 timestamp. */
  readonly since: string;
}

export class LedgerConflictError extends Error {
  override readonly name = "LedgerConflictError";
  constructor(number: number) {
    super(
      `another operator wrote entry ${number} of the cutover's ledger at the same moment, so this run stops here. ` +
        `Its completed steps remain. Check the progress: gvfx cutover status`,
    );
  }
}
