/**
 * Tells drain.sh, which delays the API's shutdown, whether a state-changing request is in progress. An open connection
 * does not show that: the handler keeps running after the client disconnects, or after Bun closes an idle connection.
 */
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { LONG_ROUTES, DEFAULT_GATEWAY_TIMEOUT, SAFE_METHODS } from "../../contracts/http";
import { readAppStatusReport, APP_STATUS_REPORT_HTTP_PATH } from "../shared/work-report";

export type RequestHandler = (request: Request, server: unknown) => Response | Promise<Response>;

/**
 * Wraps the API's request handler, so that the file `busy` exists in `folder` during any state-changing request. Also
 * serves the task's ingest locks and problems at APP_STATUS_REPORT_HTTP_PATH.
 */
export function wrapApiHandler(handle: RequestHandler, folder: string): RequestHandler {
  const marker = join(folder, "busy");
  const writes = new Set<Request>();
  mkdirSync(folder, { recursive: true });
  rmSync(marker, { force: true });

  return async (request, server) => {
    if (request.url.endsWith(APP_STATUS_REPORT_HTTP_PATH)) return Response.json(readAppStatusReport(folder));
    if (SAFE_METHODS.some((method) => method === request.method)) return handle(request, server);
    if (writes.size === 0) writeFileSync(marker, "");
    writes.add(request);
    const finish = (): void => {
      if (writes.delete(request) && writes.size === 0) rmSync(marker, { force: true });
    };
    // A request that outlasts the gateway's ordinary timeout is hung, for example on an unreachable database. Stop
    // counting it as in progress, so that it does not delay stopping the API for a restore.
    const timer = isLong(request) ? undefined : setTimeout(finish, DEFAULT_GATEWAY_TIMEOUT.milliseconds);
    try {
      return await handle(request, server);
    } finally {
      clearTimeout(timer);
      finish();
    }
  };
}

function isLong({ url }: Request): boolean {
  const { pathname } = new URL(url, "http://api");
  return LONG_ROUTES.some(({ service, path }) => service === "api" && new RegExp(path).test(pathname));
}
