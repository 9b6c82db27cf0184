/** Reads the tables and stored files of a snapshot zip, for an import. */
import { parseImportedDocument, type StoredDocument } from "../values/document";
import { parseTableNumber } from "../values/id";
import { parseCanonicalText, type SnapshotValueEncoding } from "../values/snapshot-notation";
import type { ConvexObject } from "../values/value";
import {
  fileIdFromPath,
  tableSchemaEntryPath,
  FILE_METADATA_ENTRY_PATH,
  TABLE_NAME_PATTERN,
  tableNameFromPath,
  TABLE_LIST_ENTRY_PATH,
} from "./layout";
import { splitLines, readCentralDirectory, readEntry, type RandomAccessFile, type ZipEntry } from "./zip-reader";

/** Documents per import batch: about 500 KB of the app's rows. */
const DOCUMENTS_PER_BATCH = 2000;

/** An open snapshot zip, whose central directory has been read. */
export class SnapshotZipReader {
  private constructor(
    private readonly file: RandomAccessFile,
    private readonly entries: readonly ZipEntry[],
  ) {}

  /** @throws Error if the file is not a valid snapshot */
  static async open(file: RandomAccessFile): Promise<SnapshotZipReader> {
    const entries = await readCentralDirectory(file);
    const snapshot = new SnapshotZipReader(file, entries);
    for (const table of snapshot.tables)
      if (!TABLE_NAME_PATTERN.test(table))
        throw new Error(
          `the snapshot has a table ${JSON.stringify(table)}: Convex's table names are letters, digits and _, a letter first, 64 at most`,
        );
    if (snapshot.tables.length === 0 && !snapshot.hasStorage)
      throw new Error("the file has no <table>/documents.jsonl, so it is not a Convex snapshot");
    return snapshot;
  }

  get tables(): string[] {
    return this.entries.flatMap(({ path }) => tableNameFromPath(path) ?? []);
  }

  get hasStorage(): boolean {
    return this.entries.some(({ path }) => path === FILE_METADATA_ENTRY_PATH);
  }

  async *lines(path: string): AsyncGenerator<string> {
    const entry = this.entries.find((candidate) => candidate.path === path);
    if (entry) yield* splitLines(readEntry(this.file, entry));
  }

  /** Returns the contents of the stored files, by id. */
  files(): Map<string, AsyncIterable<Uint8Array>> {
    return new Map(
      this.entries.flatMap((entry) => {
        const id = fileIdFromPath(entry.path);
        return id ? [[id, { [Symbol.asyncIterator]: () => readEntry(this.file, entry) }] as const] : [];
      }),
    );
  }

  /** Returns the table numbers recorded in the snapshot, by table name. */
  async readTableNumbers(): Promise<Map<string, number>> {
    const numbers = new Map<string, number>();
    for await (const line of this.lines(TABLE_LIST_ENTRY_PATH)) {
      const { name, id } = parseCanonicalText(line) as ConvexObject;
      if (typeof name === "string" && id !== undefined) numbers.set(name, Number(id));
    }
    return numbers;
  }

  /**
   * Returns the number notation that a table's generated_schema.jsonl declares. Without that file it is "legacy", in
   * which every number is a float, as in the real import.
   */
  async notation(table: string): Promise<SnapshotValueEncoding> {
    // Read to the end: under Bun, abandoning the stream of an uncompressed member ends the process.
    let first: string | undefined;
    for await (const line of this.lines(tableSchemaEntryPath(table))) first ??= line;
    const shape = JSON.parse(first ?? '"any"') as unknown;
    if (shape === "uniform") return "uniform";
    if (shape === "any") return "legacy";
    throw new Error(
      `InvalidGeneratedSchema: cannot parse ${tableSchemaEntryPath(table)}: the Convex double supports only the schemas "uniform" and "any", but found ${first?.slice(0, 100)}`,
    );
  }

  async count(path: string): Promise<number> {
    let count = 0;
    for await (const _ of this.lines(path)) count++;
    return count;
  }
}

/** Yields batches of a table's documents or of file metadata. @throws Error that names the first invalid row */
export async function* readSnapshotBatches(
  snapshot: SnapshotZipReader,
  path: string,
  notation: SnapshotValueEncoding,
  tableNumber?: number,
): AsyncGenerator<StoredDocument[]> {
  let batch: StoredDocument[] = [];
  let row = 0;
  for await (const line of snapshot.lines(path)) {
    row++;
    try {
      const document = parseImportedDocument(line, notation, tableNumber);
      const numberInId = parseTableNumber(document.id);
      if (numberInId === undefined) throw new Error(`invalid _id '${document.id}'`);
      // A table that _tables does not list has the number of its first id.
      tableNumber ??= numberInId;
      if (numberInId !== tableNumber)
        throw new Error(`_id ${document.id} cannot be imported: it belongs to another table`);
      batch.push(document);
    } catch (error) {
      throw new Error(
        `Row ${row} of ${path} wasn't a valid Convex value: ${error instanceof Error ? error.message : String(error)}`,
      );
    }
    if (batch.length === DOCUMENTS_PER_BATCH) {
      yield batch;
      batch = [];
    }
  }
  if (batch.length > 0) yield batch;
}
