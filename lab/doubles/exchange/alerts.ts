/** Double of the receiver of alerts and dead man's switch heartbeats. It records every request. */

/** Maximum number of alerts, and of heartbeats, to keep. The oldest are dropped first. */
const MOST_KEPT = 2_000;
const MAX_BODY_CHARACTERS = 64 * 1024;
const DOUBLE = { "x-gvfx-double": "alerts" };

interface Kept {
  readonly at: string;
  readonly method: string;
  readonly source: string;
  /** The query parameter `of`, which distinguishes the backup's heartbeat (`?of=backup`) from the guardian's. */
  readonly of?: string;
  /** Whether the request had an Authorization header. The token is never stored. */
  readonly authorized: boolean;
  readonly body: unknown;
}

export class AlertSink {
  private readonly kept = { alerts: [] as Kept[], heartbeats: [] as Kept[] };

  async answer(request: Request, source: string, nowMs: number): Promise<Response> {
    const { pathname } = new URL(request.url);
    if (pathname === "/health") return json({ status: "ok", double: "alerts" });
    if (pathname === "/lab/alerts" && request.method === "GET") return json(this.kept);
    if (pathname === "/lab/reset" && request.method === "POST") {
      this.kept.alerts.length = 0;
      this.kept.heartbeats.length = 0;
      return json({ reset: true });
    }
    if (pathname === "/alerts" && request.method === "POST")
      return json(await keep(this.kept.alerts, request, source, nowMs), 202);
    // Accept any method, because the guardian sends its heartbeat as a GET.
    if (pathname === "/heartbeat")
      return json(await keep(this.kept.heartbeats, request, source, nowMs), request.method === "GET" ? 200 : 202);
    return json({ error: `the double of the alert destination has no ${request.method} ${pathname}` }, 404);
  }
}

async function keep(list: Kept[], request: Request, source: string, nowMs: number): Promise<object> {
  const text = (await request.text()).slice(0, MAX_BODY_CHARACTERS);
  list.push({
    at: new Date(nowMs).toISOString(),
    method: request.method,
    source,
    of: new URL(request.url).searchParams.get("of") ?? undefined,
    authorized: request.headers.has("authorization"),
    body: parsed(text),
  });
  if (list.length > MOST_KEPT) list.shift();
  return { accepted: true, double: "alerts" };
}

function parsed(text: string): unknown {
  try {
    return text ? JSON.parse(text) : null;
  } catch {
    return text;
  }
}

function json(body: unknown, status = 200): Response {
  return Response.json(body, { status, headers: DOUBLE });
}
