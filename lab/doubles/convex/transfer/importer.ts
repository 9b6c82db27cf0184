/** Imports a snapshot: loads it into staged tables, then swaps them in atomically. */
import { createHash, randomUUID } from "node:crypto";
import type { ObjectStore } from "../objects/object-store";
import { STORAGE_TABLE } from "../schema";
import { parseFileMetadata, fileMetadataToFields } from "../storage-files";
import type { DocumentStore, StagedTable } from "../store/store";
import {
  parseDocumentFields,
  parseImportedDocument,
  nextCreationTime,
  patchDocument,
  type StoredDocument,
} from "../values/document";
import { toCanonicalText } from "../values/snapshot-notation";
import type { ImportFaultInjector } from "./faults";
import { tableDocumentsEntryPath, FILE_METADATA_ENTRY_PATH } from "./layout";
import { readSnapshotBatches, type SnapshotZipReader } from "./snapshot";

export const IMPORT_MODES = ["replaceAll", "replace", "requireEmpty", "append"] as const;
export type ImportMode = (typeof IMPORT_MODES)[number];

export interface TableImportCounts {
  readonly table: string;
  readonly create: number;
  readonly present: number;
}

/** Receives the progress messages that the CLI displays during an import. */
interface ImportProgress {
  message(text: string): void;
  /** Reports a completed step. */
  checkpoint(text: string): void;
}

export class SnapshotImporter {
  /**
   * @param schemaTables returns the deployed schema's tables, which an import empties instead of dropping if the
   * snapshot lacks them
   */
  constructor(
    private readonly store: DocumentStore,
    private readonly objects: ObjectStore,
    private readonly faults: ImportFaultInjector,
    private readonly schemaTables: () => readonly string[],
  ) {}

  /**
   * Returns the incoming and existing document counts per table. Reads the whole snapshot, so a damaged one fails
   * before any change.
   */
  async preview(snapshot: SnapshotZipReader, mode: ImportMode): Promise<TableImportCounts[]> {
    const counts: TableImportCounts[] = [];
    for (const table of snapshot.tables) {
      await snapshot.notation(table);
      counts.push({
        table,
        create: await snapshot.count(tableDocumentsEntryPath(table)),
        present: await this.store.count(table),
      });
    }
    if (snapshot.hasStorage)
      counts.push({
        table: STORAGE_TABLE,
        create: await snapshot.count(FILE_METADATA_ENTRY_PATH),
        present: await this.store.count(STORAGE_TABLE),
      });
    const full = mode === "requireEmpty" ? counts.find(({ present, create }) => present > 0 && create > 0) : undefined;
    if (full)
      throw new Error(
        `table ${full.table} has ${full.present} documents already: choose --replace, --replace-all or --append`,
      );
    if (mode !== "replaceAll") return counts;
    const absent = this.store.tables().filter(({ name }) => !name.startsWith("_") && !snapshot.tables.includes(name));
    for (const { name } of absent) counts.push({ table: name, create: 0, present: await this.store.count(name) });
    return counts;
  }

  /** Imports the snapshot. @returns the number of documents written, excluding files */
  async perform(snapshot: SnapshotZipReader, mode: ImportMode, progress: ImportProgress): Promise<number> {
    return mode === "append" ? this.append(snapshot, progress) : this.replace(snapshot, mode, progress);
  }

  private async readDocumentBatches(
    snapshot: SnapshotZipReader,
    table: string,
  ): Promise<AsyncGenerator<StoredDocument[]>> {
    const number = (await snapshot.readTableNumbers()).get(table);
    return readSnapshotBatches(snapshot, tableDocumentsEntryPath(table), await snapshot.notation(table), number);
  }

  private async append(snapshot: SnapshotZipReader, progress: ImportProgress): Promise<number> {
    let written = 0;
    for (const table of snapshot.tables) {
      for await (const batch of await this.readDocumentBatches(snapshot, table)) {
        await this.store.append(table, batch);
        written += batch.length;
        await this.faults.afterBatch(written);
      }
      progress.checkpoint(`Imported "${table}"`);
    }
    for await (const batch of this.importFiles(snapshot)) await this.store.append(STORAGE_TABLE, batch);
    return written;
  }

  private async replace(snapshot: SnapshotZipReader, mode: ImportMode, progress: ImportProgress): Promise<number> {
    const staged: StagedTable[] = [];
    let written = 0;
    const before = snapshot.hasStorage ? await this.listStoredObjectKeys() : [];
    try {
      const load = async (table: string, documents: AsyncIterable<StoredDocument[]>) => {
        const target = await this.store.stage(table);
        staged.push(target);
        let count = 0;
        for await (const batch of documents) {
          await this.store.fill(target, batch);
          count += batch.length;
          progress.message(`Importing "${table}" (${count} ${table === STORAGE_TABLE ? "files" : "documents"})`);
          await this.faults.afterBatch(written + count);
        }
        await this.store.finish(target);
        progress.checkpoint(`Imported "${table}" (${count} ${table === STORAGE_TABLE ? "files" : "documents"})`);
        if (table !== STORAGE_TABLE) written += count;
      };
      for (const table of snapshot.tables) await load(table, await this.readDocumentBatches(snapshot, table));
      if (snapshot.hasStorage) await load(STORAGE_TABLE, this.importFiles(snapshot));
      const absent =
        mode === "replaceAll"
          ? this.store
              .tables()
              .map(({ name }) => name)
              .filter((name) => !name.startsWith("_") && !snapshot.tables.includes(name))
          : [];
      const kept = this.schemaTables().filter((name) => absent.includes(name));
      for (const table of kept) await load(table, noBatches());
      await this.store.swap(
        staged,
        await snapshot.readTableNumbers(),
        absent.filter((name) => !kept.includes(name)),
      );
    } catch (error) {
      await this.store.dropStaged().catch(() => undefined);
      throw error;
    }
    for (const key of before) await this.objects.remove("files", key);
    return written;
  }

  private listStoredObjectKeys(): Promise<string[]> {
    return this.store.query(async (db) => {
      const keys: string[] = [];
      for await (const document of db.scan(STORAGE_TABLE))
        keys.push(parseFileMetadata(parseDocumentFields(document)).storageKey);
      return keys;
    });
  }

  /**
   * Copies the snapshot's files to the object store under new keys, and yields their metadata. As in the real import,
   * metadata without a file is dropped, and a file without metadata is accepted.
   */
  private async *importFiles(snapshot: SnapshotZipReader): AsyncGenerator<StoredDocument[]> {
    const files = snapshot.files();
    for await (const batch of readSnapshotBatches(snapshot, FILE_METADATA_ENTRY_PATH, "uniform")) {
      const documents: StoredDocument[] = [];
      for (const document of batch) {
        const content = files.get(document.id);
        files.delete(document.id);
        if (content) documents.push(await this.importFile(document, content));
      }
      yield documents;
    }
    for (const [id, content] of files)
      yield [
        await this.importFile(
          parseImportedDocument(`{"_creationTime":${toCanonicalText(nextCreationTime())},"_id":${JSON.stringify(id)}}`),
          content,
        ),
      ];
  }

  private async importFile(document: StoredDocument, content: AsyncIterable<Uint8Array>): Promise<StoredDocument> {
    const { contentType, sha256, size, internalId } = parseDocumentFields(document);
    const storageKey = randomUUID();
    const sink = this.objects.sink(
      "files",
      storageKey,
      (contentType as string | null | undefined) ?? "application/octet-stream",
    );
    const hash = createHash("sha256");
    let bytes = 0;
    for await (const chunk of content) {
      hash.update(chunk);
      bytes += chunk.length;
      await sink.write(chunk);
    }
    await sink.end();
    const actual = hash.digest("base64");
    if (sha256 !== undefined && sha256 !== null && sha256 !== actual)
      throw new Error(
        `the file ${document.id} has the SHA-256 ${actual}, and the snapshot says ${String(sha256)}: it is damaged, export again`,
      );
    if (size !== undefined && size !== null && Number(size) !== bytes)
      throw new Error(
        `the file ${document.id} has ${bytes} bytes, and the snapshot says ${String(size)}: it is damaged, export again`,
      );
    return patchDocument(
      document,
      fileMetadataToFields({
        internalId: (internalId as string | null | undefined) ?? storageKey,
        storageKey,
        sha256: actual,
        size: bytes,
        contentType: (contentType as string | null | undefined) ?? null,
      }),
    );
  }
}

async function* noBatches(): AsyncGenerator<StoredDocument[]> {}
