/**
 * The rates and expansion factors from which the trading halt and an import's disk use are estimated. Calibrate them
 * with `npm run bench:convex-move`.
 */
import { MIN_CONVEX_MEMORY, convexSettings } from "../../../contracts/convex-settings";
import type { ConvexDataSize } from "./size";

/**
 * A cost per dimension of the data. An omitted dimension costs nothing. `perDocumentSquared` models an import's
 * slowdown: ids are random, so in a larger index more inserts hit a page that Postgres must log whole after a checkpoint.
 */
type Cost = Readonly<
  Partial<Record<"perDocumentByte" | "perDocument" | "perDocumentSquared" | "perIndexEntry" | "perFileByte", number>>
>;

/** Assumed size from which every insert logs whole pages, so that the cost per document stops rising. */
const SLOWDOWN_END_DOCUMENTS = 6e6;

export function computeCost(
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
export const REFERENCE_SECONDS = {
  export: { ...secondsPerGb(40), perDocument: 110e-6 },
  validateSnapshot: secondsPerGb(25),
  validateImport: secondsPerGb(30),
  diffSnapshots: secondsPerGb(45),
  /** Writing documents and index entries, if the write throttle does not slow it. */
  importDocuments: { perDocumentByte: 100 / GB, perDocument: 110e-6, perDocumentSquared: 1e-10, perIndexEntry: 70e-6 },
  /** Uploading the snapshot, and storing its files. Neither is throttled. */
  importFiles: { perDocumentByte: 10 / GB, perFileByte: 40 / GB },
} as const satisfies Record<string, Cost>;

/** Seconds per byte of the app's Postgres tables. The copy includes one comparison. */
export const POSTGRES_SECONDS_PER_BYTE = { copy: 120 / GB, compare: 45 / GB } as const;

/** Fixed time for setting the kill switch twice, stopping and starting the processes, and rewriting their env files. */
export const FIXED_HALT_SECONDS = 30;

/** Bytes that Convex counts against its write throttle: each document and index entry, with its ids and timestamp. */
export const THROTTLED_BYTES: Cost = { perDocumentByte: 1, perDocument: 40, perIndexEntry: 110 };
/** The write throttle of the platform's Convex, as its job sets it whatever its memory limit. */
export const THROTTLE_BYTES_PER_SECOND = Number(convexSettings(MIN_CONVEX_MEMORY).MAX_BYTES_WRITTEN_PER_SECOND);

/**
 * Bytes that an import writes in import mode. They are fitted to the same measurements, with a margin on the WAL.
 * The snapshot's compression is an assumption.
 */
export const IMPORT_BYTES = {
  database: { perDocumentByte: 1.3, perDocument: 300, perIndexEntry: 510 },
  wal: { perDocumentByte: 1.5, perDocument: 400, perDocumentSquared: 0.0001, perIndexEntry: 830 },
  snapshot: { perDocumentByte: 0.3, perFileByte: 1 },
} as const satisfies Record<string, Cost>;

/** Assumed bytes that the copy of the app's Postgres writes per byte of its tables, including their indexes. */
export const POSTGRES_COPY_BYTES = { database: 2, wal: 2 } as const;
/** Size of Postgres's files and WAL in the restic repository, as a fraction of their size on disk. */
export const BACKUP_COMPRESSION = 0.71;
/** Assumed lower bound on the rate at which a base backup is copied, verified and stored. */
export const BASE_BACKUP_BYTES_PER_SECOND = 10e6;

/**
 * Time and memory for a Convex on SQLite to load one candle, with a margin on the memory. Larger documents take more.
 * `pagedBytes` applies to a table of several pages, whose repeated loads leave freed memory with the process.
 */
export const SQLITE_ROW_LOAD = { seconds: 16e-6, bytes: 3_000, pagedBytes: 18_000 } as const;
