/** Reads a running Convex: tables, counts, documents, imports and stored files. */
import { createHash } from "node:crypto";
import type { Value } from "convex/values";
import { appendFileSync } from "node:fs";
import { Duration } from "../../../contracts/units";
import { request } from "../http";
import { ConvexApi, ConvexFailure, isResponseTooLarge } from "./api";
import type { ConvexDocument } from "./values";

/**
 * Time to wait for table counts. After starting, a backend first counts its tables, which takes a minute for millions
 * of rows.
 */
const TABLE_SUMMARIES_TIMEOUT = Duration.minutes(3);
/** Documents requested per page. Convex reads at most 5 MB per page, so an oversized page is retried with fewer. */
const PAGE_ROWS = 1_000;
/** Timeout for each chunk of a stored file, which the backend fetches from its object store. */
const CHUNK_TIMEOUT = Duration.minutes(1);
/** Attempts to cancel an export. Convex responds with 503 if the cancellation conflicts with a progress update. */
const CANCEL_ATTEMPTS = 10;

/** An import, as `_system/cli/queryImport` reports it. */
export interface ImportStatus {
  readonly id: string;
  readonly state: "uploaded" | "waiting_for_confirmation" | "in_progress" | "completed" | "failed";
  /** The backend's message: the pending change, the progress, or the error. */
  readonly message: string | undefined;
  /** Number of documents written; set once the import has completed. */
  readonly written: number | undefined;
}

/** An export, as `_system/cli/exports:getLatest` reports it. */
export interface ExportStatus {
  readonly id: string;
  readonly state: string;
  /** Whether the export is queued, running or waiting for a retry. */
  readonly isActive: boolean;
  /** The backend's progress message. Older backends report none. */
  readonly progress: string | undefined;
  /** The snapshot's timestamp, by which a completed export is downloaded. */
  readonly snapshotTime?: string;
}

/** Metadata of a file in Convex's file storage: one row of the `_storage` system table. */
export interface StoredFile {
  readonly id: string;
  /** SHA-256 of the content, in base64. */
  readonly sha256: string;
  /** Size in bytes. */
  readonly size: number;
  readonly contentType: string | undefined;
  /** The ID in the file's download URL, if the backend exposes it. */
  readonly internalId: string | undefined;
}

export const storedFileUrlPath = (internalId: string): string => `/api/storage/${internalId}`;
export const cancelExportUrlPath = (id: string): string => `/api/export/cancel/${id}`;

export class ConvexInstance extends ConvexApi {
  /** The backend's version. @throws Unreachable */
  async version(): Promise<string> {
    const response = await request(`${this.access.address}/version`, { signal: this.options.signal });
    if (response.status !== 200)
      throw new ConvexFailure(
        "refused",
        `Convex of ${this.access.side} at ${this.access.address} answered with status ${response.status} to /version: something else may listen there`,
      );
    return response.text.trim();
  }

  /** Returns the sorted table names, excluding system tables. Includes schema tables that have no rows yet. */
  async tables(): Promise<string[]> {
    const { page } = (await this.system("_system/cli/tables:default", {
      paginationOpts: { cursor: null, numItems: 10_000 },
    })) as unknown as { page: readonly { readonly name: string }[] };
    return page.map(({ name }) => name).sort();
  }

  /** Returns a table's document count, waiting if the backend has not counted its tables yet. */
  async count(table: string): Promise<number> {
    const deadline = Date.now() + (this.options.summariesTimeout ?? TABLE_SUMMARIES_TIMEOUT).milliseconds;
    const isCounting = ({ message }: Error): boolean => /TableSummariesUnavailable|table summaries/i.test(message);
    return this.retry(
      () => this.system("_system/cli/tableSize:default", { tableName: table }),
      (error) => isCounting(error) && Date.now() < deadline,
    ).then(Number, (error: Error) => {
      if (!isCounting(error)) throw error;
      throw new ConvexFailure(
        "unavailable",
        `Convex of ${this.access.side} has not counted its tables after ` +
          `${this.options.summariesTimeout ?? TABLE_SUMMARIES_TIMEOUT} (TableSummariesUnavailable): ` +
          `it does so after each start; see ${this.access.log ?? "its log"}, and try again`,
      );
    });
  }

  /** Returns the document count of every table, including empty ones. */
  async counts(): Promise<ReadonlyMap<string, number>> {
    const counts = new Map<string, number>();
    for (const table of await this.tables()) counts.set(table, await this.count(table));
    return counts;
  }

  /**
   * Yields a table's documents in order of creation time, fetching them page by page.
   * @param order
   * @default "asc"
   * @param pageRows page size; lower it to read only the first few.
   * @default 1000
   */
  async *documents(table: string, order: "asc" | "desc" = "asc", pageRows = PAGE_ROWS): AsyncGenerator<ConvexDocument> {
    let cursor: string | null = null;
    let numItems = pageRows;
    for (;;) {
      let response: {
        readonly page: readonly ConvexDocument[];
        readonly isDone: boolean;
        readonly continueCursor: string;
      };
      try {
        response = (await this.system("_system/cli/tableData:default", {
          table,
          order,
          paginationOpts: { cursor, numItems },
        })) as unknown as typeof response;
      } catch (error) {
        // Retry an oversized page with fewer rows: some tables have very large rows.
        if (!isResponseTooLarge(error) || numItems === 1) throw error;
        numItems = Math.max(1, Math.floor(numItems / 4));
        continue;
      }
      yield* response.page;
      if (response.isDone) return;
      cursor = response.continueCursor;
    }
  }

  /** Yields the metadata of each stored file. */
  async *files(): AsyncGenerator<StoredFile> {
    const text = (value: Value | undefined): string | undefined => (typeof value === "string" ? value : undefined);
    for await (const row of this.documents("_storage")) {
      yield {
        id: String(row._id),
        sha256: text(row.sha256) ?? "",
        size: Number(row.size),
        contentType: text(row.contentType),
        internalId: text(row.internalId),
      };
    }
  }

  /** Returns the environment variables of the functions. The values are secrets. */
  async environment(): Promise<ReadonlyMap<string, string>> {
    const rows = (await this.system("_system/cli/queryEnvironmentVariables:default", {})) as ConvexDocument[];
    return new Map(rows.map(({ name, value }) => [String(name), String(value)]));
  }

  /** Lists the backend's imports, newest first if the backend sorts them. */
  async imports(): Promise<ImportStatus[]> {
    const list = (await this.system("_system/cli/queryImport:list", {})) as unknown as readonly ConvexDocument[];
    return list.map(parseImportStatus);
  }

  /** Returns an import's status; undefined if the ID is unknown. */
  async importStatus(importId: string): Promise<ImportStatus | undefined> {
    const found = (await this.system("_system/cli/queryImport:default", { importId })) as ConvexDocument | null;
    return found === null ? undefined : parseImportStatus(found);
  }

  /** Confirms a pending import, which starts it. Convex ignores the request for an import in any other state. */
  async confirmImport(importId: string): Promise<void> {
    await this.admin("/api/perform_import", { importId });
  }

  /** Whether the backend has the `evaluate_schema` endpoint, which predicts a deploy's effect on large tables. */
  async hasSchemaEvaluation(): Promise<boolean> {
    const url = `${this.access.address}/api/deploy2/evaluate_schema`;
    return (await request(url, { method: "POST", body: "{}", signal: this.options.signal })).status !== 404;
  }

  /** Returns the indexes, as "table.name", that deploying the functions would add and remove. Changes nothing. */
  async evaluatePush(push: Readonly<Record<string, unknown>>): Promise<{ added: string[]; removed: string[] }> {
    const { schemaChange } = (await this.admin("/api/deploy2/evaluate_push", push)) as {
      schemaChange: { indexDiffs: Record<"", Record<"added_indexes" | "removed_indexes", { name: string }[]>> };
    };
    const { added_indexes: added, removed_indexes: removed } = schemaChange.indexDiffs[""];
    return { added: added.map(({ name }) => name), removed: removed.map(({ name }) => name) };
  }

  /** Starts an export with stored files, without waiting for it. @throws ConvexFailure if another one is active */
  async requestExport(): Promise<void> {
    await this.admin("/api/export/request/zip?includeStorage=true", undefined);
  }

  /** Returns the newest export; undefined when there was none. */
  async latestExport(): Promise<ExportStatus | undefined> {
    const found = (await this.system("_system/cli/exports:getLatest", {})) as ConvexDocument | null;
    if (found === null) return undefined;
    const state = String(found.state);
    return {
      id: String(found._id),
      state,
      isActive: state === "requested" || state === "in_progress",
      progress: typeof found.progress_message === "string" ? found.progress_message : undefined,
      ...(state === "completed" && { snapshotTime: String(found.start_ts) }),
    };
  }

  /** Streams a completed export to a new file. */
  async downloadExport(snapshotTime: string, path: string): Promise<void> {
    const { address, side } = this.access;
    const failedWrite = new AbortController();
    const { status } = await request(`${address}/api/export/zip/${snapshotTime}`, {
      headers: { authorization: `Convex ${await this.access.adminKey()}` },
      signal: AbortSignal.any([failedWrite.signal, ...(this.options.signal ? [this.options.signal] : [])]),
      responseTimeout: CHUNK_TIMEOUT,
      onData(chunk) {
        try {
          appendFileSync(path, chunk, { mode: 0o600 });
        } catch (error) {
          failedWrite.abort(error);
        }
      },
    }).finally(() => failedWrite.signal.throwIfAborted());
    if (status !== 200)
      throw new ConvexFailure("refused", `Convex of ${side} answered with status ${status} to the export's download`);
  }

  /** Cancels a running export. @throws ConvexFailure if it has ended, or (status 404) the backend is too old */
  async cancelExport(id: string): Promise<void> {
    await this.retry(
      () => this.admin(cancelExportUrlPath(id), undefined),
      (error) => error instanceof ConvexFailure && error.status === 503,
      CANCEL_ATTEMPTS - 1,
    );
  }

  /**
   * Streams a stored file to compute its hash and size, without saving it.
   * @param internalId the ID in its URL, /api/storage/<internalId>
   * @returns undefined when there is no such file, or the backend cannot read it from its object store
   */
  async hashFile(internalId: string): Promise<{ readonly sha256: string; readonly size: number } | undefined> {
    const hash = createHash("sha256");
    let size = 0;
    const { status } = await request(`${this.access.address}${storedFileUrlPath(encodeURIComponent(internalId))}`, {
      signal: this.options.signal,
      responseTimeout: CHUNK_TIMEOUT,
      onData: (chunk) => {
        hash.update(chunk);
        size += chunk.length;
      },
    });
    // Convex responds with 404 if it has no row for the file, and with 500 if it has the row but not the object.
    if (status === 404 || status === 500) return undefined;
    if (status !== 200)
      throw new ConvexFailure(
        "refused",
        `Convex of ${this.access.side} answered with status ${status} to the stored file ${internalId}`,
      );
    return { sha256: hash.digest("base64"), size };
  }
}

function parseImportStatus(row: ConvexDocument): ImportStatus {
  const state = row.state as ConvexDocument;
  const text = (value: Value | undefined): string | undefined =>
    typeof value === "string" && value !== "" ? value : undefined;
  return {
    id: String(row._id),
    state: state.state as ImportStatus["state"],
    message: text(state.error_message) ?? text(state.message_to_confirm) ?? text(state.progress_message),
    written: state.state === "completed" ? Number(state.num_rows_written) : undefined,
  };
}
