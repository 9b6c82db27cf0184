/** Describes the size of Convex data in the dimensions that determine an import's duration and disk use. */
import { z } from "zod";
import type { ConvexTransferClient } from "../systems/convex-transfer";
import type { ConvexDocument } from "../../scripts/systems/convex/instance";
import type { StoredFilesSummary, SnapshotTableSummary } from "../snapshot/types";
import { isTooLargeToQuery } from "./query-limit";

/** Documents sampled per table: one page, which is cheap for a backend on Postgres. */
const SAMPLE_SIZE = 100;
/** Size of one of the app's candle documents. Used to convert between a document count and a size in bytes. */
export const TYPICAL_CANDLE_DOCUMENT_SIZE = { bytes: 330, indexEntries: 3 } as const;
/** Convex indexes every table by id and by creation time. */
const BUILT_IN_INDEXES = 2;

export interface ConvexDataSize {
  /** Uncompressed size of the documents and stored files together. */
  readonly convexBytes: number;
  /** The part of `convexBytes` that is stored files. */
  readonly fileBytes: number;
  readonly documents: number;
  /** Number of index entries: each table's documents times its indexes. */
  readonly indexEntries: number;
}

/** Returns the number of indexes of a table, including the built-in ones. */
type IndexCounter = (table: string) => number;

const deployedSchema = z.object({
  tables: z.array(z.object({ tableName: z.string(), indexes: z.array(z.unknown()) })),
});

/** Reads the index counts of the deployed schema. Without a schema, tables have only the built-in indexes. */
export async function readIndexCountPerTable(instance: Pick<ConvexTransferClient, "system">): Promise<IndexCounter> {
  const { active } = z
    .object({ active: z.string().nullish() })
    .parse(await instance.system("_system/frontend/getSchemas:default", {}));
  const tables = active ? deployedSchema.parse(JSON.parse(active)).tables : [];
  return (table) => BUILT_IN_INDEXES + (tables.find(({ tableName }) => tableName === table)?.indexes.length ?? 0);
}

export function computeDataSize(
  tables: readonly Omit<SnapshotTableSummary, "digest">[],
  files: Pick<StoredFilesSummary, "bytes"> | null | undefined,
  countIndexes: IndexCounter,
): ConvexDataSize {
  const sum = (of: (table: (typeof tables)[number]) => number): number =>
    Math.round(tables.reduce((total, table) => total + of(table), 0));
  const fileBytes = files?.bytes ?? 0;
  return {
    convexBytes: sum(({ bytes }) => bytes) + fileBytes,
    fileBytes,
    documents: sum(({ documents }) => documents),
    indexEntries: sum(({ name, documents }) => documents * countIndexes(name)),
  };
}

/**
 * Estimates the size of a running Convex without exporting it. Table sizes are extrapolated from the newest documents
 * where reading them is safe; file sizes are exact.
 * @param counts document count by table
 */
export async function estimateDataSize(
  instance: Pick<ConvexTransferClient, "access" | "documents" | "files" | "system">,
  counts: ReadonlyMap<string, number>,
): Promise<ConvexDataSize> {
  const tables: Omit<SnapshotTableSummary, "digest">[] = [];
  for (const [name, documents] of counts) {
    if (await isTooLargeToQuery(instance, documents, "estimate")) {
      tables.push({ name, documents, bytes: TYPICAL_CANDLE_DOCUMENT_SIZE.bytes * documents });
      continue;
    }
    let [sampled, bytes] = [0, 0];
    for await (const document of instance.documents(name, "desc", SAMPLE_SIZE)) {
      bytes += serializedSize(document);
      if (++sampled === SAMPLE_SIZE) break;
    }
    if (sampled > 0) tables.push({ name, documents, bytes: (bytes / sampled) * documents });
  }
  let fileBytes = 0;
  for await (const { size } of instance.files()) fileBytes += size;
  return computeDataSize(tables, { bytes: fileBytes }, await readIndexCountPerTable(instance));
}

function serializedSize(document: ConvexDocument): number {
  const line = JSON.stringify(document, (_key, value: unknown) => {
    if (typeof value === "bigint") return Number(value);
    return value instanceof ArrayBuffer ? { $bytes: Buffer.from(value).toString("base64") } : value;
  });
  return Buffer.byteLength(`${line}\n`);
}
