/**
 * Tells drain.sh whether the API is handling a write. An open connection does not show that: the work continues after
 * its caller has gone, or after Bun has closed the connection as idle.
 */
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { LONG_ROUTES, ORDINARY_TIMEOUT, SAFE_METHODS } from "../../contracts/http";
import { readWorkReport, WORK_REPORT_PATH } from "../shared/work-report";

export type RequestHandler = (request: Request, server: unknown) => Response | Promise<Response>;

/** Wraps the API's handler. The file `busy` exists in `folder` while a write runs. Also serves the work report. */
export function wrapApiHandler(handle: RequestHandler, folder: string): RequestHandler {
  const marker = join(folder, "busy");
  const writes = new Set<Request>();
  mkdirSync(folder, { recursive: true });
  rmSync(marker, { force: true });

  return async (request, server) => {
    if (request.url.endsWith(WORK_REPORT_PATH)) return Response.json(readWorkReport(folder));
    if (SAFE_METHODS.some((method) => method === request.method)) return handle(request, server);
    if (writes.size === 0) writeFileSync(marker, "");
    writes.add(request);
    const finish = (): void => {
      if (writes.delete(request) && writes.size === 0) rmSync(marker, { force: true });
    };
    // A write that outlasts the ordinary timeout is hung, for example on an unreachable database. Stop counting it as
    // busy, so that it does not delay a restore.
    const timer = isLong(request) ? undefined : setTimeout(finish, ORDINARY_TIMEOUT.milliseconds);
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
