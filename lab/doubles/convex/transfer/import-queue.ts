/** Tracks imports through the states that `_system/cli/queryImport` reports, from uploaded to completed or failed. */
import { randomUUID } from "node:crypto";
import type { ObjectStore } from "../objects/object-store";
import type { DocumentStore } from "../store/store";
import { generateDocumentId } from "../values/id";
import type { ImportFaultInjector } from "./faults";
import { SnapshotImporter, type ImportMode, type TableImportCounts } from "./importer";
import { SnapshotZipReader } from "./snapshot";
import { concatenateParts, type UploadPart } from "./upload";

type ImportState =
  | { readonly state: "uploaded" }
  | {
      readonly state: "waiting_for_confirmation";
      readonly message_to_confirm: string;
      readonly require_manual_confirmation: boolean;
    }
  | {
      readonly state: "in_progress";
      readonly progress_message: string;
      readonly checkpoint_messages: readonly string[];
    }
  | { readonly state: "completed"; readonly num_rows_written: number }
  | { readonly state: "failed"; readonly error_message: string };

export interface ImportRecord {
  readonly id: string;
  /** Time of the import request, in Unix milliseconds. */
  readonly requested: number;
  readonly mode: ImportMode;
  readonly parts: readonly UploadPart[];
  state: ImportState;
}

const METADATA_KEY_PREFIX = "import:";
/** Number of the system table _snapshot_imports. */
const IMPORTS_TABLE_NUMBER = 541;

/** Returns the change summary that the CLI prints before it asks for confirmation. */
function formatChangeSummary(counts: readonly TableImportCounts[], mode: ImportMode): string {
  const rows = counts.map(({ table, create, present }) => [
    table,
    String(create),
    mode === "append" ? "0" : `${present} of ${present}`,
  ]);
  const all = [["table", "create", "delete"], ...rows];
  const widths = [0, 1, 2].map((column) => Math.max(...all.map((row) => row[column].length)));
  const lines = all.map((row) => `${row.map((cell, column) => cell.padEnd(widths[column])).join(" | ")} |`);
  const last =
    "Once the import has started, it will run in the background.\nInterrupting `npx convex import` will not cancel it.";
  return ["Import change summary:", lines[0], "-".repeat(lines[0].length), ...lines.slice(1), last].join("\n");
}

/** Number of recent imports that are listed, as in the real backend. */
const MAX_LISTED_IMPORTS = 20;

export class ImportQueue {
  private readonly records = new Map<string, ImportRecord>();
  private readonly importer: SnapshotImporter;
  /** Promise chain that runs import previews and imports one at a time. */
  private worker: Promise<void> = Promise.resolve();

  constructor(
    private readonly store: DocumentStore,
    private readonly objects: ObjectStore,
    private readonly log: (line: string) => void,
    readonly faults: ImportFaultInjector,
    schemaTables: () => readonly string[] = () => [],
  ) {
    this.importer = new SnapshotImporter(store, objects, faults, schemaTables);
  }

  /**
   * Loads the stored imports and, like the real backend, resumes interrupted ones. They restart from the beginning,
   * since they have changed nothing yet.
   */
  async load(): Promise<void> {
    const records = (await this.store.facts(METADATA_KEY_PREFIX)).map(({ value }) => JSON.parse(value) as ImportRecord);
    for (const record of records.sort((a, b) => a.requested - b.requested)) {
      this.records.set(record.id, record);
      if (record.state.state === "uploaded") this.enqueue(record, () => this.preview(record));
      if (record.state.state === "in_progress") this.enqueue(record, () => this.perform(record));
    }
  }

  /** Returns the most recent imports, newest first. */
  list(): ImportRecord[] {
    return [...this.records.values()].reverse().slice(0, MAX_LISTED_IMPORTS);
  }

  get(id: string): ImportRecord | undefined {
    return this.records.get(id);
  }

  private async saveState(record: ImportRecord, state: ImportState): Promise<void> {
    record.state = state;
    await this.store.setFact(`${METADATA_KEY_PREFIX}${record.id}`, JSON.stringify(record));
  }

  private async runAndSaveState(record: ImportRecord, run: () => Promise<ImportState>): Promise<void> {
    try {
      await this.saveState(record, await run());
    } catch (error) {
      const message = error instanceof Error ? error.message : String(error);
      this.log(`import ${record.id} failed: ${message}`);
      await this.saveState(record, { state: "failed", error_message: message });
    }
  }

  private enqueue(record: ImportRecord, run: () => Promise<void>): void {
    this.worker = this.worker.then(run).catch((error: unknown) => this.log(`import ${record.id}: ${String(error)}`));
  }

  private newRecord(parts: readonly UploadPart[], mode: ImportMode, state: ImportState): ImportRecord {
    const record: ImportRecord = {
      id: generateDocumentId(IMPORTS_TABLE_NUMBER),
      requested: Date.now(),
      mode,
      parts,
      state,
    };
    this.records.set(record.id, record);
    return record;
  }

  private preview(record: ImportRecord): Promise<void> {
    return this.runAndSaveState(record, async () => {
      const snapshot = await SnapshotZipReader.open(concatenateParts(this.objects, record.parts));
      const counts = await this.importer.preview(snapshot, record.mode);
      return {
        state: "waiting_for_confirmation",
        message_to_confirm: formatChangeSummary(counts, record.mode),
        require_manual_confirmation: true,
      };
    });
  }

  /** Registers an uploaded snapshot. It is validated in the background, and the import then waits for confirmation. */
  async start(parts: readonly UploadPart[], mode: ImportMode): Promise<ImportRecord> {
    const record = this.newRecord(parts, mode, { state: "uploaded" });
    await this.saveState(record, record.state);
    this.enqueue(record, () => this.preview(record));
    return record;
  }

  /** Confirms an import and queues it. Does nothing if it is not waiting for confirmation. */
  async confirm(record: ImportRecord): Promise<void> {
    if (record.state.state !== "waiting_for_confirmation") return;
    await this.saveState(record, { state: "in_progress", progress_message: "Importing", checkpoint_messages: [] });
    this.enqueue(record, () => this.perform(record));
  }

  private async perform(record: ImportRecord): Promise<void> {
    const started = Date.now();
    await this.runAndSaveState(record, async () => {
      const snapshot = await SnapshotZipReader.open(concatenateParts(this.objects, record.parts));
      const checkpoints: string[] = [];
      const reportProgress = (progress_message: string) => {
        record.state = { state: "in_progress", progress_message, checkpoint_messages: [...checkpoints] };
      };
      const written = await this.importer.perform(snapshot, record.mode, {
        message: reportProgress,
        checkpoint(text) {
          checkpoints.push(text);
          reportProgress("Importing");
        },
      });
      this.log(`import ${record.id} (${record.mode}): ${written} documents in ${Date.now() - started} ms`);
      return { state: "completed", num_rows_written: written };
    });
    for (const { key } of record.parts) await this.objects.remove("imports", key);
  }

  /**
   * Imports a snapshot immediately, without confirmation, and returns the document count.
   * @throws Error if the import fails
   */
  async importImmediately(parts: readonly UploadPart[], mode: ImportMode): Promise<number> {
    const record = this.newRecord(parts, mode, {
      state: "in_progress",
      progress_message: "Importing",
      checkpoint_messages: [],
    });
    try {
      await this.importer.preview(await SnapshotZipReader.open(concatenateParts(this.objects, parts)), mode);
    } catch (error) {
      this.records.delete(record.id);
      throw error;
    }
    await this.perform(record);
    const { state } = record;
    if (state.state === "completed") return state.num_rows_written;
    throw new Error(state.state === "failed" ? state.error_message : `import ended as ${state.state}`);
  }

  newUploadToken(): string {
    return randomUUID();
  }
}
