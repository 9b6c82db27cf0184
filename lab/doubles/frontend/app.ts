/** Request handler of the frontend double. It uses no Bun API, so it runs in Bun and can be tested in Node. */
import type { FrontendSettings } from "./environment";
import { renderPage, renderBrowserScript, BROWSER_SCRIPT_PATH } from "./pages";
import { PROXIED_PATH_PREFIX, proxyRequest } from "./proxy";

/** Header that identifies the double in the responses that it generates itself. */
const DOUBLE_HEADERS = { "x-gvfx-double": "frontend" };

export async function handleRequest(request: Request, settings: FrontendSettings): Promise<Response> {
  const path = new URL(request.url).pathname;
  if (path.startsWith(PROXIED_PATH_PREFIX)) return proxyRequest(request, settings);
  const [text, type] =
    path === BROWSER_SCRIPT_PATH ? [renderBrowserScript(settings), "text/javascript"] : [renderPage(path), "text/html"];
  if (text === undefined)
    return new Response(`the double of the frontend has no ${path}\n`, { status: 404, headers: DOUBLE_HEADERS });
  if (request.method !== "GET" && request.method !== "HEAD")
    return new Response(null, { status: 405, headers: { ...DOUBLE_HEADERS, allow: "GET, HEAD" } });
  return new Response(request.method === "HEAD" ? null : text, {
    headers: { ...DOUBLE_HEADERS, "content-type": `${type}; charset=utf-8` },
  });
}
