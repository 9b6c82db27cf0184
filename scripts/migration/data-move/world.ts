/** What a data move sees and changes: interfaces to the real machines (world/), or to memory in tests. */
import type { Halt } from "../../../runtime/guardian/halt-record.mjs";
import type { HeldClaim } from "../../procedure/claims";
import type { Side } from "../../systems/sides";
import type { SnapshotReport, TableDiff } from "../../data/snapshot/types";
import type { LegacyHost } from "../../systems/legacy/types";
import type { LegacyApi } from "../../systems/app/trading";

/** A running Convex, with its admin key. */
export interface ConvexSide {
  readonly side: Side;
  readonly address: string;
  /** @throws Error when it does not answer, or refuses the admin key */
  answers(): Promise<void>;
  /** Rows by table, empty tables left out. */
  counts(): Promise<ReadonlyMap<string, number>>;
  /** Approximate uncompressed bytes of its documents and files. @param counts as `counts` returned them */
  bytes(counts: ReadonlyMap<string, number>): Promise<number>;
  /** Ids of its newest completed imports, sorted. No other Convex has the same ids, once it has one. */
  imports(): Promise<readonly string[]>;
  /** When the newest ingestion run began; undefined when there is none. */
  newestRun(): Promise<string | undefined>;
  /** Its environment variables, which functions read: values are secrets. */
  environment(): Promise<ReadonlyMap<string, string>>;
  setVariable(name: string, value: string): Promise<void>;
  /** No error when there is none. */
  removeVariable(name: string): Promise<void>;
  /** Writes a snapshot with files. An unfinished file is not left under that name. */
  exportTo(file: string): Promise<void>;
  /** Replaces everything by a snapshot. Repeated after it broke off, it goes on or begins anew. */
  importFrom(file: string): Promise<void>;
  /** Deploys functions and schema of a folder that has the app's convex/ and package.json. */
  deploy(folder: string): Promise<void>;
  /** Fails the ingestion runs that the snapshot left "running", which would block new ones for half an hour. @returns how many */
  closeRuns(): Promise<number>;
  /** Compares with a snapshot: counts, samples, every file fetched and hashed. @returns what is wrong, a sentence each */
  compare(file: string): Promise<readonly string[]>;
}

/** Snapshots as files on this machine. */
export interface Snapshots {
  /** @param filesRequired whether one without stored files is a problem. @default true */
  validate(file: string, options?: { readonly filesRequired?: boolean }): Promise<SnapshotReport>;
  /** Every document and file of both, byte by byte; only tables that differ. */
  diff(a: string, b: string): Promise<readonly TableDiff[]>;
  /** Bytes free where snapshots are kept. */
  freeBytes(): Promise<number>;
}

/** Which side runs the worker, and which receives the traffic. */
export interface Owners {
  readonly worker: string | undefined;
  readonly traffic: string | undefined;
}

export interface Evidence {
  readonly verdict: string | undefined;
  /** JSON. */
  readonly record: string | undefined;
}

/** The cutover's keys in Consul. */
export interface Keys {
  owners(): Promise<Owners>;
  /** The operator's trading halt, if one is in force. */
  halt(): Promise<Halt | undefined>;
  /** Of the gate data-move. */
  evidence(): Promise<Evidence>;
  /** The keys of the evidence that the token may not write. Changes nothing. */
  unwritable(): Promise<readonly string[]>;
  /** Undefined removes. */
  setEvidence(evidence: Evidence): Promise<void>;
  /** Keeps away other commands that change who writes. The same move may call it again. @throws UserError that says what is under way */
  hold(move: string): Promise<HeldClaim>;
  /** Ends the claim of a finished move, in case its process was killed before it did. */
  end(move: string): Promise<void>;
}

/** The app's functions at the pinned revision. */
export interface AppSource {
  /** What it is, for people and the record: "16f2e8d… of git@…". */
  readonly name: string;
  /** @throws Error when the app is not available at that revision */
  check(): Promise<void>;
  /** Puts what `deploy` needs into a folder, which may hold an earlier attempt. */
  place(folder: string): Promise<void>;
}

/** The Postgres behind TIMESCALE_URL. */
export interface Timescale {
  /** What TIMESCALE_URL becomes on the legacy host. A secret. */
  targetUrl(): Promise<string>;
  /** @param replace whether rows of the target may go @returns what stands in the way: a missing program, such rows, a database that is not reached */
  check(replace: boolean): Promise<readonly string[]>;
  /** What only the Timescale extension can run, and so is not copied: continuous aggregates, policies. A phrase each. */
  leftBehind(): Promise<readonly string[]>;
  /** Bytes of legacy's tables on disk, without indexes. */
  bytes(): Promise<number>;
  /** Copies the schema and its rows, hypertables as plain tables, replacing what the target has of it. Tables that only the target has are emptied. */
  copy(): Promise<void>;
  /** By table: rows, and a hash over them that does not depend on their order. */
  fingerprint(side: Side): Promise<ReadonlyMap<string, { readonly rows: number; readonly hash: string }>>;
  /**
   * Dumps what the target has of the schema into a file of the legacy checkout, whole or not at all.
   * @returns the file's path on the legacy host
   */
  keep(name: string): Promise<string>;
  /** Puts what was kept back into the target, which must be empty. */
  bringBack(name: string): Promise<void>;
  /** Empties what `copy` wrote. */
  clear(): Promise<void>;
}

export interface World {
  readonly host: LegacyHost;
  readonly api: LegacyApi;
  readonly source: ConvexSide;
  readonly target: ConvexSide;
  readonly snapshots: Snapshots;
  readonly keys: Keys;
  readonly app: AppSource;
  /** Undefined unless the environment names the database. */
  readonly timescale: Timescale | undefined;
  /**
   * What `target.imports` says, asked by the legacy host itself at an address as that host resolves it.
   * @throws Error when nobody answers there, or it refuses the platform's admin key
   */
  importsFromHost(url: string): Promise<readonly string[]>;
  /** Sends a message to the receivers of the alerts. @returns the reason when it could not be sent */
  announce(message: string): Promise<string | undefined>;
  readonly clock: Clock;
}

export interface Clock {
  now(): Date;
  /** @throws Interrupted when the signal is or gets aborted */
  wait(ms: number, signal: AbortSignal): Promise<void>;
}
