/** Routes that require an admin key: system queries, exports, imports and the change log. */
import { isAdminKey } from "../admin/admin-key";
import type { ObjectStore } from "../objects/object-store";
import type { ConvexDoubleSettings } from "../settings";
import { IMPORT_MODES, type ImportMode } from "../transfer/importer";
import { storeBodyAsParts, storeUploadPart, type UploadPart } from "../transfer/upload";
import { parseFunctionCall } from "./calls";
import {
  badAdminKeyResponse,
  errorResponse,
  functionErrorResponse,
  jsonResponse,
  type HttpRouteHandler,
} from "./server";
import { SystemQueryUnavailableError, runSystemQuery, type SystemQueryContext } from "./system-queries";

/** Returns a function that verifies an admin key, which clients send as `Authorization: Convex <key>`. */
export function createAdminKeyVerifier({
  instanceName,
  instanceSecret,
}: ConvexDoubleSettings): (key: string) => boolean {
  return (key) => isAdminKey(key, instanceName, instanceSecret);
}

export function rejectUnlessAdmin(request: Request, isAdmin: (key: string) => boolean): Response | undefined {
  const header = request.headers.get("authorization") ?? "";
  if (!header.startsWith("Convex "))
    return errorResponse(403, "BadDeployKey", "this needs an admin key: send the header Authorization: Convex <key>");
  return isAdmin(header.slice("Convex ".length)) ? undefined : badAdminKeyResponse();
}

interface FinishUploadRequest {
  readonly import: { readonly mode?: string; readonly format?: string; readonly tableName?: string };
  readonly partTokens: readonly string[];
}

function parseImportMode(mode: string | null | undefined, format: string | null | undefined): ImportMode | Response {
  if (format !== "zip")
    return errorResponse(
      400,
      "UnsupportedFormat",
      `format ${String(format)}: the Convex double imports snapshots (zip) only`,
    );
  const found = IMPORT_MODES.find((candidate) => candidate === (mode ?? "requireEmpty"));
  return (
    found ??
    errorResponse(400, "InvalidMode", `mode ${String(mode)} is not known: it must be one of ${IMPORT_MODES.join(", ")}`)
  );
}

export function createAdminRoutes(
  parts: SystemQueryContext,
  objects: ObjectStore,
  isAdmin: (key: string) => boolean,
): HttpRouteHandler {
  const { exports, imports, store } = parts;

  const handlers: Readonly<Record<string, (request: Request, url: URL) => Promise<Response>>> = {
    "POST /api/export/request/zip": async (_request, url) => {
      if (exports.inProgress)
        return errorResponse(400, "ExportInProgress", "There is already an export requested or in progress.");
      await exports.request(url.searchParams.get("includeStorage") === "true");
      return new Response();
    },
    "POST /api/export/cancel/:id": async (_request, url) =>
      (await exports.cancel(url.pathname.split("/").at(-1)!))
        ? new Response()
        : errorResponse(500, "InternalServerError", "the export is unknown, or has ended"),
    "GET /api/document_deltas": async (_request, url) => {
      const cursor = url.searchParams.get("cursor") ?? "";
      if (!/^\d+$/.test(cursor)) return errorResponse(400, "DocumentDeltasCursorRequired", "a cursor is required");
      const page = store.changes.serializePage(BigInt(cursor));
      return page === undefined
        ? errorResponse(400, "InvalidWindowToReadDocuments", `the changes since ${cursor} are no longer retained`)
        : new Response(page, { headers: { "content-type": "application/json" } });
    },
    "POST /api/import/start_upload": async () => jsonResponse({ uploadToken: imports.newUploadToken() }),
    "POST /api/import/upload_part": async (request, url) => {
      const content = new Uint8Array(await request.arrayBuffer());
      const number = Number(url.searchParams.get("partNumber"));
      if (await imports.faults.shouldRejectPart(number))
        return errorResponse(503, "ServiceUnavailable", `part ${number} was not taken: DOUBLE_IMPORT_FAULTS`);
      const part = await storeUploadPart(objects, url.searchParams.get("uploadToken") ?? "", number, content);
      // A part token is an opaque string.
      return jsonResponse(JSON.stringify(part));
    },
    "POST /api/import/finish_upload": async (request) => {
      const body = (await request.json()) as FinishUploadRequest;
      const mode = parseImportMode(body.import.mode, body.import.format);
      if (mode instanceof Response) return mode;
      const uploaded = body.partTokens.map((token) => JSON.parse(token) as UploadPart);
      return jsonResponse({ importId: (await imports.start(uploaded, mode)).id });
    },
    "POST /api/perform_import": async (request) => {
      const { importId } = (await request.json()) as { importId: string };
      const record = imports.get(importId);
      if (!record) return errorResponse(404, "ImportNotFound", `no import ${importId}`);
      await imports.confirm(record);
      return new Response();
    },
    "POST /api/import": async (request, url) => {
      const mode = parseImportMode(url.searchParams.get("mode"), url.searchParams.get("format"));
      if (mode instanceof Response) return mode;
      if (!request.body) return errorResponse(400, "EmptyBody", "the body must be a snapshot");
      const uploaded = await storeBodyAsParts(
        objects,
        imports.newUploadToken(),
        request.body as unknown as AsyncIterable<Uint8Array>,
      );
      try {
        return jsonResponse({ numWritten: await imports.importImmediately(uploaded, mode) });
      } catch (error) {
        return errorResponse(400, "ImportFailed", error instanceof Error ? error.message : String(error));
      }
    },
  };

  return async (request, url) => {
    const route = url.pathname.replace(/^(\/api\/export\/cancel)\/\w+$/, "$1/:id");
    const handler = handlers[`${request.method} ${route}`];
    const [, exported] = /^\/api\/export\/zip\/(\d+)$/.exec(url.pathname) ?? [];
    if (!handler && !(exported && request.method === "GET")) return handleSystemQuery(parts, request, url, isAdmin);
    const refused = rejectUnlessAdmin(request, isAdmin);
    if (refused) return refused;
    if (handler) return handler(request, url);
    const stream = await exports.open(exported);
    if (!stream) return errorResponse(404, "ExportNotFound", `no export ${exported}`);
    return new Response(stream, {
      headers: {
        "content-type": "application/zip",
        "content-disposition": `attachment; filename=snapshot_${exported}.zip`,
      },
    });
  };
}

/** Handles POST /api/query for functions under `_system/`. Returns undefined for any other request. */
async function handleSystemQuery(
  parts: SystemQueryContext,
  request: Request,
  url: URL,
  isAdmin: (key: string) => boolean,
): Promise<Response | undefined> {
  if (request.method !== "POST" || url.pathname !== "/api/query") return undefined;
  const body: unknown = await request
    .clone()
    .json()
    .catch(() => undefined);
  if (
    typeof (body as { path?: unknown } | undefined)?.path !== "string" ||
    !(body as { path: string }).path.startsWith("_system/")
  )
    return undefined;
  if (!request.headers.has("authorization")) return functionErrorResponse("Operation query not permitted");
  const refused = rejectUnlessAdmin(request, isAdmin);
  if (refused) return refused;
  const call = parseFunctionCall(body);
  try {
    return jsonResponse({
      status: "success",
      value: call.encode(await runSystemQuery(parts, call.path, call.args)),
      logLines: [],
    });
  } catch (error) {
    if (error instanceof SystemQueryUnavailableError) return errorResponse(503, error.reason, error.message);
    if (!(error instanceof Error) || "code" in error) throw error;
    return functionErrorResponse(error.message);
  }
}
