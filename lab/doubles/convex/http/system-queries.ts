/** The `_system` queries that the CLI and operators use. They require an admin key. */
import type { DeploymentStore } from "../deploy/deployments";
import type { EnvironmentVariables } from "../deploy/environment";
import { PUBLIC_FUNCTIONS } from "../functions/registry";
import { STORAGE_TABLE } from "../schema";
import { parseFileMetadata } from "../storage-files";
import type { DocumentStore } from "../store/store";
import type { ExportService } from "../transfer/export";
import type { ImportRecord, ImportQueue } from "../transfer/import-queue";
import { parseDocumentFields, type StoredDocument } from "../values/document";
import type { ConvexObject, ConvexValue } from "../values/value";
import { toSchemaJson } from "./deploy";

export interface SystemQueryContext {
  readonly store: DocumentStore;
  readonly exports: ExportService;
  readonly imports: ImportQueue;
  readonly deployments: DeploymentStore;
  readonly environment: EnvironmentVariables;
  /** Public URL of the instance. */
  readonly cloudOrigin: string;
  /** Time from which table sizes are available, in Unix milliseconds. */
  readonly countsFrom: number;
}

/** Error of a system query that is temporarily unavailable and can be retried. */
export class SystemQueryUnavailableError extends Error {
  override readonly name = "SystemUnavailable";
  constructor(
    readonly reason: string,
    message: string,
  ) {
    super(message);
  }
}

/** Formats an import as `queryImport` returns it, but without the real backend's per-table checkpoints. */
function serializeImport({ id, requested, mode, state }: ImportRecord): ConvexObject {
  const encodedState =
    state.state === "completed" ? { ...state, num_rows_written: BigInt(state.num_rows_written) } : state;
  return {
    _id: id,
    _creationTime: requested,
    component_path: null,
    format: { format: "zip" },
    mode,
    requestor: { type: "snapshotImport" },
    state: { ...encodedState } as ConvexObject,
  };
}

function serializeLatestExport(exports: ExportService): ConvexValue {
  const latest = exports.latest;
  if (!latest) return null;
  const { id, state, start_ts, progress_message, complete_ts, zip_object_key } = latest;
  return {
    _id: id ?? null,
    state,
    start_ts: BigInt(start_ts),
    ...(state === "in_progress" && { progress_message: progress_message ?? null }),
    ...(state === "completed" && { complete_ts: BigInt(complete_ts!), zip_object_key: zip_object_key! }),
  };
}

/** Maximum number of documents per page of a query result. */
const MAX_PAGE_SIZE = 10_000;

/**
 * Returns a document's client-visible fields. For file metadata, the size becomes a float and object keys are omitted.
 */
function publicDocument(table: string, document: StoredDocument): ConvexObject {
  if (table !== STORAGE_TABLE) return parseDocumentFields(document);
  const { contentType, sha256, size } = parseFileMetadata(parseDocumentFields(document));
  return { _id: document.id, _creationTime: document.creationTime, contentType, sha256, size };
}

/** Returns a page of a table. The cursor encodes the last document's creation time and id. */
async function readTablePage({ store }: SystemQueryContext, args: ConvexObject): Promise<ConvexValue> {
  const {
    table,
    order = "asc",
    paginationOpts,
  } = args as { table: string; order?: "asc" | "desc"; paginationOpts: { cursor: string | null; numItems: number } };
  const [creationTime, id] =
    paginationOpts.cursor === null ? [] : (JSON.parse(paginationOpts.cursor) as [number, string]);
  const limit = Math.min(paginationOpts.numItems, MAX_PAGE_SIZE);
  const found = await store.page(table, {
    order,
    limit,
    after: creationTime === undefined || id === undefined ? undefined : { creationTime, id },
  });
  const last = found.at(-1);
  return {
    page: found.map((document) => publicDocument(table, document)),
    isDone: found.length < limit,
    continueCursor: last ? JSON.stringify([last.creationTime, last.id]) : (paginationOpts.cursor ?? "[]"),
  };
}

/** Lists the double's functions whose modules are deployed. Argument and return types are reported as "any". */
function listFunctionSpecs({ deployments }: SystemQueryContext): ConvexValue {
  const kinds = { query: "Query", mutation: "Mutation", action: "Action" } as const;
  const deployed = Object.entries(PUBLIC_FUNCTIONS).filter(([path]) => deployments.isDeployed(path));
  return deployed.map(([path, { kind }]) => ({
    identifier: path.replace(":", ".js:"),
    functionType: kinds[kind],
    visibility: { kind: "public" },
    args: { type: "any" },
    returns: { type: "any" },
  }));
}

function countDocuments({ store, countsFrom }: SystemQueryContext, table: string): Promise<number> {
  if (Date.now() < countsFrom)
    throw new SystemQueryUnavailableError("TableSummariesUnavailable", "Table count unavailable while bootstrapping");
  return store.count(table);
}

const QUERIES: Readonly<
  Record<string, (parts: SystemQueryContext, args: ConvexObject) => ConvexValue | Promise<ConvexValue>>
> = {
  "_system/cli/tables": ({ store }) => {
    const names = store
      .tables()
      .map(({ name }) => name)
      .filter((name) => !name.startsWith("_"));
    return { page: names.map((name) => ({ name })), isDone: true, continueCursor: "end" };
  },
  "_system/cli/tableSize": (parts, args) => countDocuments(parts, args.tableName as string),
  "_system/cli/tableData": readTablePage,
  "_system/cli/modules:apiSpec": listFunctionSpecs,
  "_system/frontend/getSchemas": ({ deployments }) => {
    const { declared } = deployments.latest ?? {};
    return declared
      ? { active: JSON.stringify(toSchemaJson(declared.tables, declared.indexes, declared.schemaValidation)) }
      : {};
  },
  "_system/cli/convexUrl:cloudUrl": ({ cloudOrigin }) => cloudOrigin,
  "_system/cli/queryEnvironmentVariables": ({ environment }) => environment.list(),
  "_system/cli/queryEnvironmentVariables:get": async ({ environment }, args) =>
    (await environment.list()).find(({ name }) => name === args.name) ?? null,
  "_system/cli/exports:getLatest": ({ exports }) => serializeLatestExport(exports),
  "_system/cli/queryImport:list": ({ imports }) => imports.list().map(serializeImport),
  "_system/cli/queryImport": ({ imports }, args) => {
    const record = imports.get(args.importId as string);
    return record ? serializeImport(record) : null;
  },
};

/** Runs a system query by path. @throws Error if the query is unknown */
export async function runSystemQuery(
  parts: SystemQueryContext,
  path: string,
  args: ConvexObject,
): Promise<ConvexValue> {
  const name = path.replace(/\.js(?=:|$)/, "").replace(/:default$/, "");
  if (!Object.hasOwn(QUERIES, name))
    throw new Error(`Could not find system query '${path}'. The Convex double has ${Object.keys(QUERIES).join(", ")}.`);
  return QUERIES[name](parts, args);
}
