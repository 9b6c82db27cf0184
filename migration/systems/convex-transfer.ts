/** Client for the parts of Convex's API that move data: imports, exports and stored files. */
import { createHash } from "node:crypto";
import { appendFileSync } from "node:fs";
import type { Value } from "convex/values";
import { Duration } from "../../contracts/units";
import type { Connection } from "../../scripts/systems/connection";
import { createConvexAccess, type ConvexAdminAccess } from "../../scripts/systems/convex/access";
import { ConvexFailure } from "../../scripts/systems/convex/api";
import { ConvexInstance, type ConvexDocument } from "../../scripts/systems/convex/instance";
import { request } from "../../scripts/systems/http";
import { createLegacyCheckoutScriptRunner } from "../../scripts/systems/legacy/connect";
import { inspectLegacyConvexBackend, type LegacyConvexBackend } from "./legacy-convex-backend";
import type { CutoverSide } from "../../scripts/systems/sides";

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

export interface ConvexTransferAccess extends ConvexAdminAccess {
  /** Detects whether Convex on the legacy host uses SQLite or a database server. Unset for Convex on Nomad. */
  readonly inspectBackend?: () => Promise<LegacyConvexBackend>;
}

/** Like `createConvexAccess`, but can also inspect legacy's backend, which limits the size of queries and exports. */
export function createConvexTransferAccess(connection: Connection, side: CutoverSide): ConvexTransferAccess {
  const access = createConvexAccess(connection, side);
  const inspectBackend = (): Promise<LegacyConvexBackend> =>
    inspectLegacyConvexBackend(createLegacyCheckoutScriptRunner(connection), connection.env.legacy.convexUrl);
  return side === "legacy" ? { ...access, inspectBackend } : access;
}

export class ConvexTransferClient extends ConvexInstance {
  declare readonly access: ConvexTransferAccess;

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
