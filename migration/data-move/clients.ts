/**
 * Interfaces to the systems that a data move inspects and changes. adapters/ implements them for real machines, and tests
 * implement them in memory.
 */
import type { MissingSafeguard } from "../../environments/safeguards";
import type { PendingOrder } from "../../contracts/positions";
import type { TradingHalt } from "../../runtime/guardian/halt-record";
import type { PlatformStorage } from "../convex/platform-storage";
import type { ConvexDataSize } from "../convex/size";
import type { SqliteExportPlan } from "../convex/sqlite-export";
import type { ChangeLogCheckpoint } from "../convex/write-marker";
import type { HeldClaim } from "../../scripts/procedure/claims";
import type { CutoverSide } from "../../scripts/systems/sides";
import type { SnapshotValidationReport, TableDiff } from "../snapshot/types";
import type { LegacyHost } from "../systems/legacy-host";
import type { LegacyApi } from "../systems/legacy-api";

/** An admin client for legacy's or the platform's Convex. */
export interface ConvexAdminClient {
  readonly side: CutoverSide;
  readonly address: string;
  /**
   * Checks connectivity and credentials.
   * @throws Error if Convex does not respond, or rejects the admin key
   */
  answers(): Promise<void>;
  /** Returns the row count of each non-empty table. */
  counts(): Promise<ReadonlyMap<string, number>>;
  /**
   * Estimates the size of all documents, their indexes and the stored files.
   * @param counts the result of `counts()`
   */
  size(counts: ReadonlyMap<string, number>): Promise<ConvexDataSize>;
  /** Predicts the cost of an export. Returns undefined unless the backend is on SQLite. */
  sqliteExport(): Promise<SqliteExportPlan | undefined>;
  /** Returns the current position in Convex's change log, or undefined if the log cannot be read. */
  markWrites(): Promise<ChangeLogCheckpoint | undefined>;
  /** Returns the tables written since a position in Convex's change log, or undefined if it is unreadable. */
  writtenSince(marker: ChangeLogCheckpoint): Promise<readonly string[] | undefined>;
  /**
   * Returns the sorted ids of the latest completed imports. A non-empty list uniquely identifies this Convex instance.
   */
  imports(): Promise<readonly string[]>;
  /** Returns when the newest ingestion run started; undefined if there is none, or the table is too large to query. */
  newestRun(): Promise<string | undefined>;
  /** Returns the environment variables of the Convex functions. The values are secrets. */
  environment(): Promise<ReadonlyMap<string, string>>;
  setVariable(name: string, value: string): Promise<void>;
  /** Removes an environment variable. Succeeds if it does not exist. */
  removeVariable(name: string): Promise<void>;
  /** Exports a snapshot, including stored files. An incomplete export is never left at that path. */
  exportTo(file: string): Promise<void>;
  /** Replaces all data with a snapshot. After an interruption, calling it again resumes or restarts the import. */
  importFrom(file: string): Promise<void>;
  /** Deploys the functions and schema from a folder that contains the app's convex/ and package.json. */
  deploy(folder: string): Promise<void>;
  /**
   * Marks ingestion runs that are still "running" as failed, because they would block new runs for half an hour.
   * @returns the number of runs closed
   */
  closeRuns(): Promise<number>;
  /**
   * Compares the live data with a snapshot: row counts, sampled documents, and the hash of every stored file.
   * @returns one message per difference
   */
  compare(file: string): Promise<readonly string[]>;
}

/** Operations on local Convex snapshot files. */
interface SnapshotOperations {
  /**
   * Validates a snapshot file.
   * @param filesRequired whether a snapshot without stored files is reported as a problem. Defaults to true
   */
  validate(file: string, options?: { readonly filesRequired?: boolean }): Promise<SnapshotValidationReport>;
  /** Compares every document and file of two snapshots byte by byte, and returns the tables that differ. */
  diff(a: string, b: string): Promise<readonly TableDiff[]>;
  /** Copies a snapshot without the documents of some tables. */
  reduce(from: string, to: string, emptied: readonly string[]): Promise<void>;
  /** Returns the free disk space in the local snapshot folder. */
  freeBytes(): Promise<number>;
}

/** Whether legacy or Nomad is assigned to run the worker, and to receive the traffic. */
export interface WorkerAndTrafficAssignment {
  readonly worker: string | undefined;
  readonly traffic: string | undefined;
  /** The running jobs of `services` that have the app's databases, whoever owns the worker. @default none */
  readonly writers?: readonly string[];
}

export interface DataMoveVerdictAndReport {
  readonly verdict: string | undefined;
  /** The JSON report of the data move that recorded the verdict. */
  readonly record: string | undefined;
}

/** Access to the Consul keys that a data move reads and writes. */
export interface DataMoveConsulClient {
  owners(): Promise<WorkerAndTrafficAssignment>;
  /** Returns the operator's trading halt, if one is active. */
  halt(): Promise<TradingHalt | undefined>;
  /**
   * Stores a trading halt in Consul. If one is already active, its time and reason are kept.
   * @returns the active halt
   */
  setHalt(wanted: TradingHalt): Promise<TradingHalt>;
  /** Returns the verdict and JSON report that the last data move stored in Consul. */
  evidence(): Promise<DataMoveVerdictAndReport>;
  /** Returns which of the move's verdict and report keys the Consul token may not write. Changes nothing. */
  unwritable(): Promise<readonly string[]>;
  /** Writes the move's verdict and JSON report to Consul. An undefined value deletes its key. */
  setEvidence(evidence: DataMoveVerdictAndReport): Promise<void>;
  /**
   * Takes the move's lock (claim) in Consul, which stops other commands from reassigning the worker or the traffic. A
   * resumed move may take it again.
   * @throws UserError naming the conflicting procedure
   */
  hold(move: string): Promise<HeldClaim>;
  /** Releases a finished move's claim (its lock in Consul), in case its process was killed before releasing it. */
  end(move: string): Promise<void>;
}

/** The source code of the app's Convex functions, at the pinned revision. */
export interface ConvexFunctionsSourceCode {
  /** Identifies the app's source code in messages and in the move's report, such as "16f2e8d… of git@…". */
  readonly name: string;
  /**
   * Verifies that the functions can be obtained.
   * @throws Error if the pinned revision is not available
   */
  check(): Promise<void>;
  /** Writes the files that `ConvexAdminClient.deploy` needs to a folder, replacing those of an earlier attempt. */
  place(folder: string): Promise<void>;
}

/** Copies the app's TIMESCALE_URL database from legacy (the source) to the platform's Postgres (the target). */
export interface TimescaleMover {
  /** Returns the new TIMESCALE_URL for the legacy host. It contains a password. */
  targetUrl(): Promise<string>;
  /**
   * Returns the problems that would prevent the copy, such as a missing program, an unreachable database or existing
   * rows in the target.
   * @param replace whether existing rows in the target may be replaced
   */
  check(replace: boolean): Promise<readonly string[]>;
  /**
   * Describes each object that needs the Timescale extension and is therefore not copied, such as continuous aggregates
   * and policies.
   */
  leftBehind(): Promise<readonly string[]>;
  /** Returns the size on disk of legacy's tables, without indexes. */
  bytes(): Promise<number>;
  /**
   * Copies the schema's tables and rows, replacing the target's. Hypertables become plain tables. Tables that exist
   * only in the target are truncated.
   */
  copy(): Promise<void>;
  /** Returns each table's row count and an order-independent hash of its rows, for legacy or the platform. */
  fingerprint(side: CutoverSide): Promise<ReadonlyMap<string, { readonly rows: number; readonly hash: string }>>;
  /**
   * Backs up the platform's Postgres tables to a dump file in the legacy checkout. The file is written atomically.
   * @returns the file's path on the legacy host
   */
  keep(name: string): Promise<string>;
  /** Restores the named backup dump into the target database, which must be empty. */
  bringBack(name: string): Promise<void>;
  /** Drops all tables in the target's schema. */
  clear(): Promise<void>;
}

export interface LegacyOrder extends PendingOrder {
  /**
   * The order's progress: "unsent" if the app has recorded only its trade, "unanswered" until the app knows the
   * exchange's order id, then "accepted".
   */
  readonly stage: "unsent" | "unanswered" | "accepted";
}

/** The Postgres database in which the legacy processes keep their trades: their own, or the platform's after a move. */
export interface LegacyTradeStore {
  /** Returns the live orders whose result the app has not recorded. Changes nothing. */
  pendingOrders(): Promise<readonly LegacyOrder[]>;
  /**
   * Enables the app's kill switch directly in Postgres, bypassing the API, unless it is already enabled.
   * @param url URL of the platform's database. Defaults to the current TIMESCALE_URL of legacy's env files
   */
  enableKillSwitch(halt: TradingHalt, url?: string): Promise<void>;
}

export interface DataMoveClients {
  readonly host: LegacyHost;
  readonly api: LegacyApi;
  readonly trades: LegacyTradeStore;
  readonly source: ConvexAdminClient;
  readonly target: ConvexAdminClient;
  readonly snapshots: SnapshotOperations;
  readonly storage: PlatformStorage;
  readonly keys: DataMoveConsulClient;
  readonly app: ConvexFunctionsSourceCode;
  /** Copies the app's Postgres (Timescale) database. Undefined unless the environment sets `dataMove.timescale`. */
  readonly timescale: TimescaleMover | undefined;
  /**
   * Returns the completed import ids of the Convex at `url`, queried from the legacy host so that its name resolution
   * applies.
   * @throws Error if the URL does not respond, or rejects the platform's admin key
   */
  importsFromHost(url: string): Promise<readonly string[]>;
  /**
   * Sends a message to the alert receivers.
   * @returns the reason if it could not be sent
   */
  announce(message: string): Promise<string | undefined>;
  /** Lists the safeguards that a move requires, and that the environment neither has nor declines. */
  missingSafeguards(): Promise<readonly MissingSafeguard[]>;
  readonly clock: Clock;
}

export interface Clock {
  now(): Date;
  /**
   * Sleeps for `ms` milliseconds.
   * @throws Interrupted if the signal is aborted before or during the wait
   */
  wait(ms: number, signal: AbortSignal): Promise<void>;
}
