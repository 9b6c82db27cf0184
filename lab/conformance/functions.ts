/** Conformance checks that call the deployed functions of lab/convex-app. */
import { createHash, randomBytes } from "node:crypto";
import type { Value } from "convex/values";
import { importSnapshot } from "../../migration/systems/convex-import";
import type { ConvexTransferClient } from "../../migration/systems/convex-transfer";
import { request, requireJson } from "../../scripts/systems/http";
import { createChangeLogCheckpoint, findTablesWrittenSince } from "../../migration/convex/write-marker";
import { requireEqual, type ConformanceCheck } from "./check";
import { exportValidSnapshot, requireInstanceMatchesSnapshot } from "./dataset";
import { buildOneTableSnapshotFiles, importSnapshotFromFiles } from "./imports";
import { ABANDONED_RUN_STATUS, closeRunningIngestionRuns, INGESTION_RUNS_TABLE } from "../../scripts/data/convex/runs";

type StoredFileId = { readonly storageId: string };

/** Size of the binary test file, which stands for a small model. */
const BINARY_FILE_BYTES = 2 ** 20;

async function listRuns(instance: ConvexTransferClient, field: string): Promise<Value[]> {
  const { data } = (await instance.call("query", "ingestion_runs:list", {})) as { data: Record<string, Value>[] };
  return data.map((run) => run[field]);
}

/** Downloads a stored file, and returns the id in its URL. @throws Error unless it has this content */
async function requireFileContent(
  instance: ConvexTransferClient,
  file: StoredFileId,
  content: string | Uint8Array,
): Promise<string> {
  const internalId = String(await instance.call("query", "storage:getFileUrl", file)).replace(/.*\/api\/storage\//, "");
  requireEqual(`file ${file.storageId}`, await instance.hashFile(internalId), {
    sha256: createHash("sha256").update(content).digest("base64"),
    size: Buffer.byteLength(content),
  });
  return internalId;
}

export const FUNCTION_CHECKS: readonly ConformanceCheck[] = [
  {
    what: "an index sorts a missing field before all values",
    async run(context) {
      const runs: Record<string, string>[] = [
        { id: "newer", status: "running", started_at: "2026-01-02T00:00:00.000Z" },
        { id: "undated", status: "failed" },
        { id: "older", status: "failed", started_at: "2026-01-01T00:00:00.000Z" },
      ];
      await importSnapshotFromFiles(context, buildOneTableSnapshotFiles(INGESTION_RUNS_TABLE, runs));
      requireEqual("runs, descending", await listRuns(context.instance, "id"), ["newer", "older", "undated"]);
    },
  },
  {
    what: "an imported ingestion run is closed by a mutation",
    async run({ instance }) {
      requireEqual("result", await closeRunningIngestionRuns(instance), { closed: 1, withoutId: [] });
      requireEqual("statuses", await listRuns(instance, "status"), [ABANDONED_RUN_STATUS, "failed", "failed"]);
    },
  },
  {
    what: "an action stores a file, which is served at its URL until it is deleted",
    async run({ instance }) {
      const content = new Uint8Array(randomBytes(BINARY_FILE_BYTES));
      const args = { data: content.buffer, contentType: "application/zip" };
      const file = (await instance.call("action", "storage:storeBinaryFile", args)) as StoredFileId;
      const internalId = await requireFileContent(instance, file, content);
      await instance.call("mutation", "storage:deleteFile", file);
      requireEqual("URL of the deleted file", await instance.call("query", "storage:getFileUrl", file), null);
      requireEqual("content of the deleted file", await instance.hashFile(internalId), undefined);
    },
  },
  {
    what: "an upload URL accepts several files",
    async run({ instance, signal }) {
      // Use only the upload URL's path and query: its origin, CONVEX_CLOUD_ORIGIN, may be unreachable from here.
      const { pathname, search } = new URL(String(await instance.call("mutation", "storage:generateUploadUrl", {})));
      const url = `${instance.access.address}${pathname}${search}`;
      for (const body of ["first", "second"]) {
        const response = await request(url, {
          method: "POST",
          headers: { "content-type": "text/plain" },
          body,
          signal,
        });
        await requireFileContent(instance, requireJson(response, "the upload URL") as StoredFileId, body);
      }
    },
  },
  {
    what: "a document and a file that functions created survive an export and its import, with ids of their tables",
    async run(context) {
      const { instance, file, signal } = context;
      const run = { source_type: "bingx", trigger: "manual", status: "failed" };
      await instance.call("mutation", "ingestion_runs:create", run);
      const args = { content: "weights", contentType: "text/plain" };
      const stored = (await instance.call("action", "storage:storeTextFile", args)) as StoredFileId;
      const snapshot = await exportValidSnapshot(context, "written.zip");
      await importSnapshot(instance, snapshot, { recordFolder: file("uploads"), signal });
      await requireInstanceMatchesSnapshot(snapshot, instance);
      await requireFileContent(instance, stored, args.content);
      // An id starts with its table's number, so all ids of a table share their first three characters.
      for (const table of [INGESTION_RUNS_TABLE, "_storage"]) {
        const prefixes = new Set<string>();
        for await (const { _id } of instance.documents(table)) prefixes.add(String(_id).slice(0, 3));
        requireEqual(`distinct id prefixes in ${table}`, prefixes.size, 1);
      }
    },
  },
  {
    what: "the change log shows an insert, a patch in place and a delete, and nothing without a write",
    async run({ instance, signal }) {
      const requireWritten = async (name: string, tables: string[], work: () => Promise<Value>): Promise<Value> => {
        const marker = await createChangeLogCheckpoint(instance, signal);
        const result = await work();
        requireEqual(`tables written by ${name}`, await findTablesWrittenSince(instance, marker, signal), tables);
        return result;
      };
      const mutate = (path: string, args: Record<string, Value>): Promise<Value> =>
        requireWritten(path, [INGESTION_RUNS_TABLE], () => instance.call("mutation", path, args));
      const run = { source_type: "bingx", trigger: "manual", status: "running" };
      const { id } = (await mutate("ingestion_runs:create", run)) as { id: string };
      await mutate("ingestion_runs:complete", { id, status: "failed", new_count: 0, updated_count: 0, error_count: 1 });
      await mutate("e2e:reset", { token: "local-e2e" });
      await requireWritten("a query", [], () => listRuns(instance, "id"));
      const file = { content: "weights", contentType: "text/plain" };
      await requireWritten("a stored file", ["_storage"], () => instance.call("action", "storage:storeTextFile", file));
    },
  },
];
