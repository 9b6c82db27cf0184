/** Request handler of the frontend double. It uses no Bun API, so it runs in Bun and can be tested in Node. */
import type { FrontendSettings } from "./environment";
import { page, script, SCRIPT_PATH } from "./pages";
import { PROXY_PREFIX, proxyCall } from "./proxy";

/** Header that identifies the double in the responses that it generates itself. */
const DOUBLE = { "x-gvfx-double": "frontend" };

export async function answer(request: Request, settings: FrontendSettings): Promise<Response> {
  const path = new URL(request.url).pathname;
  if (path.startsWith(PROXY_PREFIX)) return proxyCall(request, settings);
  const [text, type] = path === SCRIPT_PATH ? [script(settings), "text/javascript"] : [page(path), "text/html"];
  if (text === undefined)
    return new Response(`the double of the frontend has no ${path}\n`, { status: 404, headers: DOUBLE });
  if (request.method !== "GET" && request.method !== "HEAD")
    return new Response(null, { status: 405, headers: { ...DOUBLE, allow: "GET, HEAD" } });
  return new Response(request.method === "HEAD" ? null : text, {
    headers: { ...DOUBLE, "content-type": `${type}; charset=utf-8` },
  });
}
