/** HTTP routing of the Convex double, with the routes for function calls, files and status. */
import { randomBytes } from "node:crypto";
import { MissingFunctionError } from "../functions/registry";
import type { ConvexFileStorage } from "../storage-files";
import { InvalidCallError, parseFunctionCall, type FunctionRunner } from "./calls";

export type HttpRouteHandler = (request: Request, url: URL) => Promise<Response | undefined> | Response | undefined;

const FUNCTION_KIND_BY_PATH = {
  "/api/query": "query",
  "/api/mutation": "mutation",
  "/api/action": "action",
  "/api/function": undefined,
} as const;
/** CORS headers that allow every origin, as the real backend does. */
const CORS_HEADERS = {
  "access-control-allow-origin": "*",
  "access-control-allow-headers": "*",
  "access-control-allow-methods": "*",
};

export function jsonResponse(value: unknown, status = 200): Response {
  return new Response(JSON.stringify(value), {
    status,
    headers: { "content-type": "application/json", ...CORS_HEADERS },
  });
}

export function errorResponse(status: number, code: string, message: string): Response {
  return jsonResponse({ code, message }, status);
}

export function badAdminKeyResponse(): Response {
  return errorResponse(401, "BadAdminKey", "The provided admin key was invalid for this instance");
}

/** Reports a failed function. As in the real backend, the reason starts on the message's second line. */
export function functionErrorResponse(reason: string): Response {
  const errorMessage = `[Request ID: ${randomBytes(8).toString("hex")}] Server Error\n${reason}\n`;
  return jsonResponse({ status: "error", errorMessage, logLines: [] });
}

/**
 * Returns the route that calls public functions. As in the real backend, an error thrown by a function has status 200.
 */
export function createFunctionCallRoute(caller: FunctionRunner): HttpRouteHandler {
  return async (request, url) => {
    if (request.method !== "POST" || !Object.hasOwn(FUNCTION_KIND_BY_PATH, url.pathname)) return undefined;
    if (!request.headers.get("content-type")?.startsWith("application/json"))
      return errorResponse(400, "BadJsonBody", "the request needs the header Content-Type: application/json");
    const body: unknown = await request.json().catch(() => undefined);
    let call;
    try {
      call = parseFunctionCall(body);
    } catch (error) {
      if (error instanceof InvalidCallError) return errorResponse(400, "BadJsonBody", error.message);
      throw error;
    }
    try {
      const value = await caller.call(
        call.path,
        call.args,
        FUNCTION_KIND_BY_PATH[url.pathname as keyof typeof FUNCTION_KIND_BY_PATH],
      );
      return jsonResponse({ status: "success", value: call.encode(value), logLines: [] });
    } catch (error) {
      if (!(error instanceof Error) || isUnavailable(error)) throw error;
      if (error instanceof MissingFunctionError) return functionErrorResponse(error.message);
      return functionErrorResponse(`${error.name === "Error" ? "Uncaught Error" : error.name}: ${error.message}`);
    }
  };
}

/**
 * Returns whether an error is a backend failure. Database and network errors have a code; errors thrown by functions do
 * not.
 */
function isUnavailable(error: Error): boolean {
  return error.name === "LeaseLost" || "code" in error || "errno" in error;
}

export function createFileStorageRoutes(files: ConvexFileStorage): HttpRouteHandler {
  return async (request, url) => {
    if (url.pathname === "/api/storage/upload" && request.method === "POST") {
      if (!files.isValidUploadToken(url.searchParams.get("token") ?? ""))
        return errorResponse(
          401,
          "StorageTokenInvalid",
          "the upload URL is not one of this backend's, or older than an hour: ask storage:generateUploadUrl for another",
        );
      const content = new Uint8Array(await request.arrayBuffer());
      return jsonResponse({
        storageId: await files.store(content, request.headers.get("content-type") ?? "application/octet-stream"),
      });
    }
    const [, internalId] = /^\/api\/storage\/([0-9a-f-]{36})$/.exec(url.pathname) ?? [];
    if (!internalId || request.method !== "GET") return undefined;
    const file = await files.open(internalId);
    if (!file) return errorResponse(404, "FileNotFound", `no file ${internalId}`);
    if (!file.stream) return errorResponse(500, "InternalServerError", `the object of file ${internalId} is missing`);
    const headers = {
      "content-type": file.contentType,
      "content-length": String(file.size),
      digest: `sha-256=${file.sha256}`,
      "cache-control": "private, max-age=2592000",
      ...CORS_HEADERS,
    };
    return new Response(file.stream, { headers });
  };
}

/** Returns the route for /version (the health check), /instance_name, / and CORS preflight requests. */
export function createStatusRoutes(instanceName: string, version: string): HttpRouteHandler {
  const text = (content: string) =>
    new Response(content, { headers: { "content-type": "text/plain; charset=utf-8", ...CORS_HEADERS } });
  return (request, url) => {
    if (request.method === "OPTIONS") return new Response(null, { status: 204, headers: CORS_HEADERS });
    if (request.method !== "GET") return undefined;
    if (url.pathname === "/version") return text(version);
    if (url.pathname === "/instance_name") return text(instanceName);
    if (url.pathname === "/")
      return text(
        "This is a double of a Convex deployment: it speaks Convex's protocol and runs only its built-in functions.\n",
      );
    return undefined;
  };
}

/** Tries each route in order and returns the first response. An uncaught error is logged and returned as 500. */
export async function dispatchRequest(
  routes: readonly HttpRouteHandler[],
  request: Request,
  log: (line: string) => void,
): Promise<Response> {
  const url = new URL(request.url);
  try {
    for (const route of routes) {
      const response = await route(request, url);
      if (response) return response;
    }
    return errorResponse(404, "NotFound", `the Convex double has no ${request.method} ${url.pathname}`);
  } catch (error) {
    const message = error instanceof Error ? `${error.name}: ${error.message}` : String(error);
    log(`${request.method} ${url.pathname}: ${message}`);
    return errorResponse(500, "InternalServerError", message);
  }
}
