/** Proxy for /api/backend/*, which behaves like the app's frontend/src/app/api/backend/[...path]/route.ts. */
import type { FrontendSettings } from "./environment";

export const PROXIED_PATH_PREFIX = "/api/backend/";

/** Connection-specific headers, which are not forwarded in either direction. */
const HOP_BY_HOP_HEADERS = [
  "connection",
  "keep-alive",
  "proxy-authenticate",
  "proxy-authorization",
  "te",
  "trailer",
  "transfer-encoding",
  "upgrade",
  "host",
  "content-length",
];

/** Returns the upstream URLs to try for a request, in order. There are several only if no base URL is configured. */
export function upstreamUrls(request: Request, apiBaseUrl: string | undefined): URL[] {
  const requestUrl = new URL(request.url);
  const host = (request.headers.get("x-forwarded-host") ?? request.headers.get("host") ?? requestUrl.host)
    .split(",")[0]
    ?.trim()
    .replace(/:\d+$/, "");
  const bases = apiBaseUrl
    ? [apiBaseUrl]
    : [...new Set([...(host ? [`http://${host}:8787`] : []), "http://localhost:8787"])];
  return bases.map((base) => {
    const url = new URL(base);
    url.pathname = `${url.pathname}/${requestUrl.pathname.slice(PROXIED_PATH_PREFIX.length)}`.replace(/\/+/g, "/");
    url.search = requestUrl.search;
    return url;
  });
}

/** Returns the headers to send to the API. Adds the API token unless the browser sent an Authorization header. */
function forwardedHeaders(from: Headers, apiToken: string | undefined): Headers {
  const headers = new Headers(from);
  for (const name of HOP_BY_HOP_HEADERS) headers.delete(name);
  // Request an uncompressed response: fetch would decompress the body, which would then not match its Content-Encoding.
  headers.set("accept-encoding", "identity");
  if (apiToken && !headers.has("authorization")) headers.set("authorization", `Bearer ${apiToken}`);
  return headers;
}

/** Forwards a request to the API. Returns 504 if it times out, and 502 if the API is unreachable. */
export async function proxyRequest(request: Request, settings: FrontendSettings): Promise<Response> {
  const body = request.method === "GET" || request.method === "HEAD" ? undefined : await request.arrayBuffer();
  const headers = forwardedHeaders(request.headers, settings.apiToken);
  let lastError: unknown;
  let upstream = "";
  for (const url of upstreamUrls(request, settings.apiBaseUrl)) {
    upstream = url.toString();
    try {
      const answer = await fetch(url, {
        method: request.method,
        headers,
        body,
        redirect: "manual",
        signal: AbortSignal.timeout(settings.proxyTimeoutMs),
      });
      const passed = new Headers(answer.headers);
      for (const name of HOP_BY_HOP_HEADERS) passed.delete(name);
      passed.set("x-upstream-url", upstream);
      return new Response(answer.body, { status: answer.status, headers: passed });
    } catch (error) {
      lastError = error;
    }
  }
  const timedOut = (lastError as { readonly name?: unknown } | undefined)?.name === "TimeoutError";
  return timedOut
    ? Response.json(
        { error: `Upstream request timed out after ${settings.proxyTimeoutMs}ms`, upstream },
        { status: 504 },
      )
    : Response.json({ error: "Upstream network error while forwarding request", upstream }, { status: 502 });
}
