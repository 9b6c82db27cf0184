/** Exports a snapshot of all tables, and optionally of stored files, to the exports bucket. */
import { randomUUID } from "node:crypto";
import { setTimeout as wait } from "node:timers/promises";
import type { ObjectStore } from "../objects/object-store";
import { STORAGE_TABLE } from "../schema";
import { parseFileMetadata } from "../storage-files";
import type { DocumentStore } from "../store/store";
import { parseDocumentFields, type StoredDocument } from "../values/document";
import { generateDocumentId } from "../values/id";
import { toCanonicalText } from "../values/snapshot-notation";
import {
  storedFilePath,
  tableDocumentsEntryPath,
  README_PATH,
  tableSchemaEntryPath,
  FILE_METADATA_ENTRY_PATH,
  TABLE_LIST_ENTRY_PATH,
} from "./layout";
import { ZipWriter } from "./zip-writer";

/** An export, as `_system/cli/exports:getLatest` reports it. Times are Unix nanoseconds, as decimal strings. */
interface ExportState {
  readonly id: string;
  readonly state: "requested" | "in_progress" | "completed" | "canceled";
  readonly includeStorage: boolean;
  readonly start_ts: string;
  readonly progress_message?: string;
  readonly complete_ts?: string;
  readonly zip_object_key?: string;
}

const EXPORTS_TABLE_NUMBER = 516;
const RETRY_DELAY_MS = 2_000;
const EXPORT_METADATA_KEY = "export";
/** Lines are buffered into chunks of about this many bytes. */
const CHUNK_BYTES = 64 * 1024;
const README_TEXT =
  "# Convex double export\n\nData exported from a double of a Convex deployment, in the form of a Convex snapshot.\n";

function nowNanoseconds(): string {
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
async function writeSnapshot(
  store: DocumentStore,
  objects: ObjectStore,
  zip: ZipWriter,
  includeStorage: boolean,
  onTable: (name: string) => void = () => undefined,
): Promise<void> {
  await store.snapshot(async (tables) => {
    const userTables = tables.filter(({ table }) => !table.name.startsWith("_"));
    await zip.add(README_PATH, [Buffer.from(README_TEXT)]);
    await zip.add(
      TABLE_LIST_ENTRY_PATH,
      encodeLines(userTables.map(({ table }) => JSON.stringify({ name: table.name, id: table.number }))),
    );
    for (const { table, documents } of userTables) {
      onTable(table.name);
      await zip.add(tableDocumentsEntryPath(table.name), encodeLines(documentTexts(documents())));
      // Declare the lossless encoding "uniform", as the real backend has since 2025. Without it, an import converts all
      // numbers to floats.
      await zip.add(tableSchemaEntryPath(table.name), [Buffer.from('"uniform"\n')]);
    }
    const storage = tables.find(({ table }) => table.name === STORAGE_TABLE);
    if (!includeStorage || !storage) return;
    onTable(STORAGE_TABLE);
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

  /** Loads the stored export state, and starts over an export that a restart interrupted. */
  async load(): Promise<void> {
    const text = await this.store.fact(EXPORT_METADATA_KEY);
    this.state = text === undefined ? undefined : (JSON.parse(text) as ExportState);
    if (this.inProgress) void this.runUntilEnded(this.state!);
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
    const id = generateDocumentId(EXPORTS_TABLE_NUMBER);
    const requested: ExportState = { id, state: "requested", includeStorage, start_ts: nowNanoseconds() };
    try {
      await this.saveState(requested);
    } finally {
      void this.runUntilEnded(requested);
    }
  }

  /** Cancels an export. Returns false if it is unknown or has ended. */
  async cancel(id: string): Promise<boolean> {
    if (!this.isActive(id)) return false;
    await this.saveState({ ...this.state!, state: "canceled", progress_message: undefined });
    return true;
  }

  private isActive(id: string): boolean {
    return this.state?.id === id && this.inProgress;
  }

  /** Retries an export until it completes or is canceled. As in the real backend, only the log shows a failure. */
  private async runUntilEnded(requested: ExportState): Promise<void> {
    while (this.isActive(requested.id)) {
      try {
        await this.run(requested);
      } catch (error) {
        this.log(`export ${requested.start_ts} failed: ${error instanceof Error ? error.message : String(error)}`);
        await wait(RETRY_DELAY_MS);
      }
    }
  }

  private async run(requested: ExportState): Promise<void> {
    const { id, start_ts, includeStorage } = requested;
    const started = Date.now();
    const report = (progress_message: string): void => {
      if (this.isActive(id)) this.state = { ...requested, state: "in_progress", progress_message };
    };
    report("Beginning backup");
    const zip_object_key = randomUUID();
    await this.objects.put("exports", `${start_ts}.key`, Buffer.from(zip_object_key));
    const zip = new ZipWriter(this.objects.sink("exports", zip_object_key, "application/zip"));
    await writeSnapshot(this.store, this.objects, zip, includeStorage, (table) => report(`Backing up ${table}`));
    await zip.end();
    if (!this.isActive(id)) return;
    await this.saveState({ ...requested, state: "completed", complete_ts: nowNanoseconds(), zip_object_key });
    this.log(`export ${start_ts} completed in ${Date.now() - started} ms`);
  }

  /** Opens the zip of any completed export by its start time. Returns undefined if there is none. */
  async open(start_ts: string): Promise<ReadableStream<Uint8Array> | undefined> {
    if (!(await this.objects.exists("exports", `${start_ts}.key`))) return undefined;
    const key = Buffer.from(await this.objects.read("exports", `${start_ts}.key`, 0, 36)).toString();
    return (await this.objects.exists("exports", key)) ? this.objects.stream("exports", key) : undefined;
  }
}
