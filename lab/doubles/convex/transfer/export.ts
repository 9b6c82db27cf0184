/** Exports a snapshot of all tables, and optionally of stored files, to the exports bucket. */
import { randomUUID } from "node:crypto";
import type { ObjectStore } from "../objects/object-store";
import { STORAGE_TABLE } from "../schema";
import { parseFileMetadata } from "../storage-files";
import type { DocumentStore } from "../store/store";
import { parseDocumentFields, type StoredDocument } from "../values/document";
import { toCanonicalText } from "../values/text";
import {
  storedFilePath,
  tableDocumentsEntryPath,
  README_PATH,
  tableSchemaEntryPath,
  FILE_METADATA_ENTRY_PATH,
  TABLE_LIST_ENTRY_PATH,
} from "./layout";
import { ZipWriter } from "./zip-writer";

/**
 * State of an export, as `_system/cli/exports:getLatest` reports it. Times are Unix nanoseconds, as decimal strings.
 */
export type ExportState =
  | { readonly state: "requested" | "in_progress" | "failed"; readonly start_ts: string; readonly reason?: string }
  | {
      readonly state: "completed";
      readonly start_ts: string;
      readonly complete_ts: string;
      readonly zip_object_key: string;
    };

const EXPORT_METADATA_KEY = "export";
/** Lines are buffered into chunks of about this many bytes. */
const CHUNK_BYTES = 64 * 1024;
const README_TEXT =
  "# Convex double export\n\nData exported from a double of a Convex deployment, in the form of a Convex snapshot.\n";

export function nowNanoseconds(): string {
  return (BigInt(Date.now()) * 1_000_000n).toString();
}

async function* encodeLines(texts: AsyncIterable<string> | Iterable<string>): AsyncGenerator<Uint8Array> {
  let held = "";
  for await (const text of texts) {
    held += `${text}\n`;
    if (held.length >= CHUNK_BYTES) {
      yield Buffer.from(held);
      held = "";
    }
  }
  if (held) yield Buffer.from(held);
}

async function* documentTexts(documents: AsyncIterable<StoredDocument>): AsyncGenerator<string> {
  for await (const { text } of documents) yield text;
}

/** Yields file metadata as JSON lines, in the real backend's field order and without the internal object key. */
async function* fileMetadataLines(documents: AsyncIterable<StoredDocument>): AsyncGenerator<string> {
  for await (const document of documents) {
    const { sha256, size, contentType, internalId } = parseFileMetadata(parseDocumentFields(document));
    const parts = [
      ["_id", document.id],
      ["_creationTime", document.creationTime],
      ["sha256", sha256],
      ["size", BigInt(size)],
      ["contentType", contentType],
      ["internalId", internalId],
    ] as const;
    yield `{${parts.map(([name, value]) => `"${name}":${toCanonicalText(value)}`).join(",")}}`;
  }
}

/** Writes a consistent snapshot of the store to a zip. */
export async function writeSnapshot(
  store: DocumentStore,
  objects: ObjectStore,
  zip: ZipWriter,
  includeStorage: boolean,
): Promise<void> {
  await store.snapshot(async (tables) => {
    const userTables = tables.filter(({ table }) => !table.name.startsWith("_"));
    await zip.add(README_PATH, [Buffer.from(README_TEXT)]);
    await zip.add(
      TABLE_LIST_ENTRY_PATH,
      encodeLines(userTables.map(({ table }) => JSON.stringify({ name: table.name, id: table.number }))),
    );
    for (const { table, documents } of userTables) {
      await zip.add(tableDocumentsEntryPath(table.name), encodeLines(documentTexts(documents())));
      // Declare the lossless encoding "uniform", as the real backend has since 2025. Without it, an import converts all
      // numbers to floats.
      await zip.add(tableSchemaEntryPath(table.name), [Buffer.from('"uniform"\n')]);
    }
    const storage = tables.find(({ table }) => table.name === STORAGE_TABLE);
    if (!includeStorage || !storage) return;
    await zip.add(FILE_METADATA_ENTRY_PATH, encodeLines(fileMetadataLines(storage.documents())));
    for await (const document of storage.documents()) {
      const { storageKey, contentType } = parseFileMetadata(parseDocumentFields(document));
      await zip.add(
        storedFilePath(document.id, contentType ?? undefined),
        objects.stream("files", storageKey) as unknown as AsyncIterable<Uint8Array>,
      );
    }
  });
}

export class ExportService {
  private state: ExportState | undefined;
  constructor(
    private readonly store: DocumentStore,
    private readonly objects: ObjectStore,
    private readonly log: (line: string) => void,
  ) {}

  /** Loads the stored export state, and marks an export that a restart interrupted as failed. */
  async load(): Promise<void> {
    const text = await this.store.fact(EXPORT_METADATA_KEY);
    this.state = text === undefined ? undefined : (JSON.parse(text) as ExportState);
    if (this.inProgress)
      await this.saveState({ state: "failed", start_ts: this.state!.start_ts, reason: "the backend was restarted" });
  }

  get latest(): ExportState | undefined {
    return this.state;
  }

  get inProgress(): boolean {
    return this.state?.state === "requested" || this.state?.state === "in_progress";
  }

  private async saveState(state: ExportState): Promise<void> {
    this.state = state;
    await this.store.setFact(EXPORT_METADATA_KEY, JSON.stringify(state));
  }

  /** Starts an export in the background. `latest` reports its state. */
  async request(includeStorage: boolean): Promise<void> {
    const start_ts = nowNanoseconds();
    await this.saveState({ state: "requested", start_ts });
    void this.run(start_ts, includeStorage).catch(async (error: unknown) => {
      const reason = error instanceof Error ? error.message : String(error);
      this.log(`export ${start_ts} failed: ${reason}`);
      await this.saveState({ state: "failed", start_ts, reason }).catch(() => undefined);
    });
  }

  private async run(start_ts: string, includeStorage: boolean): Promise<void> {
    const started = Date.now();
    await this.saveState({ state: "in_progress", start_ts });
    const zip_object_key = randomUUID();
    await this.objects.put("exports", `${start_ts}.key`, Buffer.from(zip_object_key));
    const zip = new ZipWriter(this.objects.sink("exports", zip_object_key, "application/zip"));
    await writeSnapshot(this.store, this.objects, zip, includeStorage);
    await zip.end();
    await this.saveState({ state: "completed", start_ts, complete_ts: nowNanoseconds(), zip_object_key });
    this.log(`export ${start_ts} completed in ${Date.now() - started} ms`);
  }

  /** Opens the zip of any completed export by its start time. Returns undefined if there is none. */
  async open(start_ts: string): Promise<ReadableStream<Uint8Array> | undefined> {
    if (!(await this.objects.exists("exports", `${start_ts}.key`))) return undefined;
    const key = Buffer.from(await this.objects.read("exports", `${start_ts}.key`, 0, 36)).toString();
    return (await this.objects.exists("exports", key)) ? this.objects.stream("exports", key) : undefined;
  }
}
