/**
 * Throughput and size factors for estimating how long `gvfx data move` halts trading, and how much disk space an import
 * uses. Calibrate them with `npm run bench:convex-move`.
 */
import { MIN_CONVEX_MEMORY, convexSettings } from "../../contracts/convex-settings";
import type { ConvexDataSize } from "./size";

/**
 * Coefficients that convert the size of Convex data to seconds or bytes; an omitted one is 0. `perDocumentSquared`
 * models an import's slowdown: ids are random, so a larger index causes more full-page writes in Postgres's WAL.
 */
type Cost = Readonly<
  Partial<Record<"perDocumentByte" | "perDocument" | "perDocumentSquared" | "perIndexEntry" | "perFileByte", number>>
>;

/**
 * Assumed document count above which an import's cost per document stops rising, because every insert already causes
 * full-page writes in Postgres's WAL.
 */
const SLOWDOWN_END_DOCUMENTS = 6e6;

export function estimateSecondsOrBytesFromDataSize(
  { perDocumentByte = 0, perDocument = 0, perDocumentSquared = 0, perIndexEntry = 0, perFileByte = 0 }: Cost,
  { convexBytes, fileBytes, documents, indexEntries }: ConvexDataSize,
): number {
  return (
    perDocumentByte * (convexBytes - fileBytes) +
    perDocument * documents +
    perDocumentSquared * documents * Math.min(documents, SLOWDOWN_END_DOCUMENTS) +
    perIndexEntry * indexEntries +
    perFileByte * fileBytes
  );
}

const GB = 1e9;
const secondsPerGb = (seconds: number): Cost => ({ perDocumentByte: seconds / GB, perFileByte: seconds / GB });

/** Seconds per operation, fitted to the real backend on two cores (docs/reference/measured.md#the-data-move). */
export const CONVEX_DURATION_COEFFICIENTS = {
  export: { ...secondsPerGb(40), perDocument: 110e-6 },
  validateSnapshot: secondsPerGb(25),
  validateImport: secondsPerGb(30),
  diffSnapshots: secondsPerGb(45),
  /** Time to write documents and index entries, without any delay from Convex's write throttle. */
  importDocuments: { perDocumentByte: 100 / GB, perDocument: 110e-6, perDocumentSquared: 1e-10, perIndexEntry: 70e-6 },
  /** Time to upload the snapshot and store its files. Convex's write throttle applies to neither. */
  importFiles: { perDocumentByte: 10 / GB, perFileByte: 40 / GB },
} as const satisfies Record<string, Cost>;

/** Seconds per byte to copy or to compare the app's Postgres tables. `copy` includes one comparison. */
export const POSTGRES_MOVE_SECONDS_PER_BYTE = { copy: 120 / GB, compare: 45 / GB } as const;

/**
 * Fixed part of a data move's trading halt: turning the kill switch on and off, stopping and starting the app's
 * processes, and rewriting their env files.
 */
export const TRADING_HALT_OVERHEAD_SECONDS = 30;

/** Bytes that Convex counts against its write throttle: each document and index entry, with its ids and timestamp. */
export const CONVEX_WRITE_BYTES_COEFFICIENTS: Cost = { perDocumentByte: 1, perDocument: 40, perIndexEntry: 110 };
/** Write rate limit of the platform's Convex. Its Nomad job sets the same value for every memory limit. */
export const CONVEX_WRITE_LIMIT_BYTES_PER_SECOND = Number(
  convexSettings(MIN_CONVEX_MEMORY).MAX_BYTES_WRITTEN_PER_SECOND,
);

/**
 * Bytes that an import writes to disk with `max_wal_size` raised. `database` and `wal` are fitted to the same
 * measurements as CONVEX_DURATION_COEFFICIENTS, with a margin on the WAL. The snapshot's compression ratio is assumed.
 */
export const IMPORT_DISK_BYTES_COEFFICIENTS = {
  database: { perDocumentByte: 1.3, perDocument: 300, perIndexEntry: 510 },
  wal: { perDocumentByte: 1.5, perDocument: 400, perDocumentSquared: 0.0001, perIndexEntry: 830 },
  snapshot: { perDocumentByte: 0.3, perFileByte: 1 },
} as const satisfies Record<string, Cost>;

/** Assumed bytes that the copy of the app's Postgres writes per byte of its tables, including their indexes. */
export const POSTGRES_COPY_WRITE_AMPLIFICATION = { database: 2, wal: 2 } as const;
/** Size of Postgres's files and WAL in the restic repository, as a fraction of their size on disk. */
export const BACKUP_COMPRESSED_SIZE_RATIO = 0.71;
/** Assumed lower bound on the rate at which a base backup is copied, verified and stored. */
export const BASE_BACKUP_BYTES_PER_SECOND = 10e6;

/**
 * Time and memory that a SQLite-backed Convex needs to load one candle document; the memory includes a safety margin.
 * Larger documents take more. `pagedBytes` applies instead of `bytes` to a paginated export, because each page reloads
 * the table and the process does not return the freed memory.
 */
export const SQLITE_LOAD_TIME_AND_MEMORY_PER_ROW = { seconds: 16e-6, bytes: 3_000, pagedBytes: 18_000 } as const;
