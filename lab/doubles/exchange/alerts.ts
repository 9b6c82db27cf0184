/** Double of the HTTP service that receives alerts and dead man's switch heartbeats. It records every request. */

/** Maximum number of alerts, and of heartbeats, to keep. The oldest are dropped first. */
const MAX_RECORDED_REQUESTS = 2_000;
const MAX_BODY_CHARACTERS = 64 * 1024;
const DOUBLE_HEADERS = { "x-gvfx-double": "alerts" };

interface RecordedRequest {
  readonly at: string;
  readonly method: string;
  readonly source: string;
  /**
   * The query parameter `of`, which names a heartbeat's sender: `?of=backup` distinguishes the backup job from the
   * guardian.
   */
  readonly of?: string;
  /** Whether the request had an Authorization header. The token is never stored. */
  readonly authorized: boolean;
  readonly body: unknown;
}

export class AlertSink {
  private readonly recorded = { alerts: [] as RecordedRequest[], heartbeats: [] as RecordedRequest[] };
  private alertStatus = 202;

  async handle(request: Request, source: string, nowMs: number): Promise<Response> {
    const { pathname, searchParams } = new URL(request.url);
    if (pathname === "/health") return jsonResponse({ status: "ok", double: "alerts" });
    if (pathname === "/lab/alerts" && request.method === "GET") return jsonResponse(this.recorded);
    if (pathname === "/lab/reset" && request.method === "POST") {
      this.recorded.alerts.length = 0;
      this.recorded.heartbeats.length = 0;
      return jsonResponse({ reset: true });
    }
    if (pathname === "/lab/status" && request.method === "PUT")
      return jsonResponse({ status: (this.alertStatus = Number(searchParams.get("code")) || 202) });
    if (pathname === "/alerts" && this.alertStatus !== 202) return jsonResponse({ error: "down" }, this.alertStatus);
    if (pathname === "/alerts" && request.method === "POST")
      return jsonResponse(await recordRequest(this.recorded.alerts, request, source, nowMs), 202);
    // Accept any method, because the guardian sends its heartbeat as a GET.
    if (pathname === "/heartbeat")
      return jsonResponse(
        await recordRequest(this.recorded.heartbeats, request, source, nowMs),
        request.method === "GET" ? 200 : 202,
      );
    return jsonResponse({ error: `the double of the alert destination has no ${request.method} ${pathname}` }, 404);
  }
}

async function recordRequest(
  list: RecordedRequest[],
  request: Request,
  source: string,
  nowMs: number,
): Promise<object> {
  const text = (await request.text()).slice(0, MAX_BODY_CHARACTERS);
  list.push({
    at: new Date(nowMs).toISOString(),
    method: request.method,
    source,
    of: new URL(request.url).searchParams.get("of") ?? undefined,
    authorized: request.headers.has("authorization"),
    body: parseJsonOrText(text),
  });
  if (list.length > MAX_RECORDED_REQUESTS) list.shift();
  return { accepted: true, double: "alerts" };
}

function parseJsonOrText(text: string): unknown {
  try {
    return text ? JSON.parse(text) : null;
  } catch {
    return text;
  }
}

function jsonResponse(body: unknown, status = 200): Response {
  return Response.json(body, { status, headers: DOUBLE_HEADERS });
}
