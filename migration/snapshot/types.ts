/** Types that describe a snapshot: the zip file that `convex export` writes and `convex import` reads. */
import type { ProgressReporter } from "../../scripts/command/progress";

/** A defect found in a snapshot, with its location and fix. */
export interface SnapshotProblem {
  /**
   * Location of the defect, such as "bingx_trades/documents.jsonl line 17", "_storage/kg2….bin" or "bytes 120 to 180 of
   * the file".
   */
  readonly place: string;
  readonly what: string;
  /** Instructions for the operator. */
  readonly fix: string;
  /** Number of further, unlisted problems of the same kind in the same zip member. @default none */
  readonly more?: number;
}

export interface SnapshotTableSummary {
  readonly name: string;
  /** Number of documents in the table. */
  readonly documents: number;
  /** Uncompressed size of the table's documents.jsonl. */
  readonly bytes: number;
  /** Hex digest of the documents, independent of their order (see digest.ts). */
  readonly digest: string;
}

/** Summary of a snapshot's stored files. */
export interface StoredFilesSummary {
  readonly count: number;
  /** Total uncompressed size of the stored files. */
  readonly bytes: number;
  /** Hex digest of the files' ids, content hashes and content types, independent of their order. */
  readonly digest: string;
}

export interface SnapshotValidationReport {
  readonly path: string;
  /** Size of the zip file in bytes. */
  readonly bytes: number;
  /** SHA-256 of the zip file, in hex. */
  readonly sha256: string;
  /** Summary of each table, sorted by name. */
  readonly tables: readonly SnapshotTableSummary[];
  /** Summary of the stored files, or undefined if the snapshot was exported without them. */
  readonly files: StoredFilesSummary | undefined;
  /** Defects found. Empty if the snapshot passed every offline check. */
  readonly problems: readonly SnapshotProblem[];
}

export interface SnapshotProgressOptions {
  /** Receives progress updates. @default silent */
  readonly progress?: ProgressReporter;
  readonly signal?: AbortSignal;
}

export interface SnapshotDocument {
  readonly id: string;
  /** The raw bytes of the document's line, without the newline. */
  readonly line: Buffer;
}

/** An open snapshot. Its structure is validated on opening, and its contents as they are read. */
export interface SnapshotReader {
  readonly path: string;
  /** Size of the zip file in bytes. */
  readonly bytes: number;
  /** Whether it was exported with --include-file-storage. */
  readonly hasFiles: boolean;
  /** Returns the sorted table names, excluding `_storage`. */
  tables(): readonly string[];
  /** Returns the uncompressed size of a table's documents, or 0 if there is no such table. */
  tableBytes(table: string): number;
  /** Yields the documents of a table, or of "_storage", in file order. @throws SnapshotError on an invalid line */
  documents(table: string): AsyncIterable<SnapshotDocument>;
  close(): Promise<void>;
}

/** How a document differs between two snapshots. */
export type DiffKind = "added" | "removed" | "changed";

export interface TableDiff {
  /**
   * The table's name, or "_storage" for stored files. A file counts as changed if its hash, size, content type or
   * creation time differs.
   */
  readonly table: string;
  /** Number of documents that only the second snapshot has. */
  readonly added: number;
  /** Number of documents that only the first snapshot has. */
  readonly removed: number;
  readonly changed: number;
  /** The first few differing documents. */
  readonly samples: readonly { readonly id: string; readonly kind: DiffKind }[];
}

/** Thrown when a file cannot be read as a snapshot. The message gives the problem, its location and a fix. */
export class SnapshotError extends Error {
  override readonly name = "SnapshotError";
  constructor(
    readonly path: string,
    readonly problem: SnapshotProblem,
    /** True if the file was read and is corrupt; false if it could not be read. */
    readonly isCorrupt: boolean = true,
  ) {
    super(`${path}: ${problem.place}: ${problem.what}. ${problem.fix}`);
  }

  /** Creates the error for a file that could not be read at all, so its validity is unknown. */
  static inaccessible(path: string, what: string, fix: string): SnapshotError {
    return new SnapshotError(path, { place: "the file", what, fix }, false);
  }
}
