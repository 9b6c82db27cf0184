/** Request handler of the API double. It uses no Bun API, so it runs in Bun and can be tested in Node. */
import { API_WRITES } from "../../../../contracts/http-writes";
import { FaultInjector } from "../faults";
import { HttpError, Router, type ApiContext, type RouteRequest, type RouteReply } from "./router";
import { labRoutes } from "./routes/lab";
import { rlTrainingRoutes } from "./routes/learning";
import { marketRoutes } from "./routes/market";
import { operationsRoutes } from "./routes/operations";
import { tradingRoutes } from "./routes/trading";

const CORS_ALLOWED_METHODS = "GET,POST,PUT,PATCH,DELETE,OPTIONS";

export class ApiDouble {
  private readonly router = new Router(labRoutes, operationsRoutes, marketRoutes, tradingRoutes, rlTrainingRoutes);
  private readonly faults: FaultInjector;
  /** Number of responses by HTTP status, for /metrics. */
  private readonly responseCounts = new Map<number, number>();

  constructor(private readonly api: ApiContext) {
    this.faults = new FaultInjector(api.settings.fault, "/health");
  }

  async handle(request: Request): Promise<Response> {
    const response = await this.respond(request);
    this.responseCounts.set(response.status, (this.responseCounts.get(response.status) ?? 0) + 1);
    return response;
  }

  private async respond(request: Request): Promise<Response> {
    const { api } = this;
    const url = new URL(request.url);
    const path = url.pathname.length > 1 ? url.pathname.replace(/\/$/, "") : url.pathname;
    if (request.method === "OPTIONS")
      return new Response(null, {
        status: 204,
        headers: {
          ...this.headers(),
          "access-control-allow-methods": CORS_ALLOWED_METHODS,
          "access-control-allow-headers": "Content-Type,Authorization",
        },
      });
    const faultStatus = this.faults.injectedStatus(path, api.uptimeMs());
    // Record the request for duplicate detection, even if an injected fault is about to fail it.
    if (path !== "/lab/echo")
      await api.received.add(request.method, path, request.headers.get("x-request-id"), api.now());
    if (faultStatus)
      return this.json(
        { error: `the double of the api fails on purpose (LAB_FAULT=${api.settings.fault})` },
        faultStatus,
      );
    if (path === "/metrics" && request.method === "GET")
      return new Response(this.metrics(), {
        headers: { ...this.headers(), "content-type": "text/plain; version=0.0.4; charset=utf-8" },
      });
    if (path !== "/health" && !path.startsWith("/health/") && !this.isAuthorized(request))
      return this.json({ error: "Unauthorized" }, 401);
    const found = this.router.find(request.method, path);
    if (!found) return this.unknownRouteResponse(request.method, path);
    try {
      const reply: RouteReply = await found.handler({
        api,
        params: found.params,
        query: url.searchParams,
        body: () => parseJsonBody(request),
        headers: request.headers,
      } satisfies RouteRequest);
      return this.json(reply.body, reply.status);
    } catch (error) {
      if (error instanceof HttpError) return this.json(error.body, error.status);
      const message = error instanceof Error ? error.message : "Unknown error";
      api.log(`${request.method} ${path}: ${message}`);
      return this.json({ error: message }, 500);
    }
  }

  private isAuthorized(request: Request): boolean {
    const { apiToken } = this.api.settings;
    if (!apiToken) return true;
    const [scheme, value] = (request.headers.get("authorization") ?? "").split(" ");
    return scheme.toLowerCase() === "bearer" && value === apiToken;
  }

  private unknownRouteResponse(method: string, path: string): Response {
    const known = API_WRITES.some(
      (write) => write.method === method && new RegExp(`^${write.path.replaceAll(/:[A-Za-z]+/g, "[^/]+")}$`).test(path),
    );
    return known
      ? this.json({ error: `the double of the api does not do ${method} ${path}` }, 501)
      : this.json({ error: `the double of the api has no ${method} ${path}` }, 404);
  }

  private headers(): Record<string, string> {
    const { settings } = this.api;
    return {
      "x-gvfx-double": "api",
      "x-gvfx-double-version": settings.version,
      "access-control-allow-origin": settings.corsOrigin,
    };
  }

  private json(body: unknown, status = 200): Response {
    return Response.json(body, { status, headers: this.headers() });
  }

  private metrics(): string {
    const { settings } = this.api;
    const name = `${settings.metricsPrefix}double_api_answers_total`;
    const lines = [...this.responseCounts].map(([status, count]) => `${name}{status="${status}"} ${count}`);
    return [
      `${settings.metricsPrefix}up 1`,
      `# HELP ${name} Answers of the double of the api.`,
      `# TYPE ${name} counter`,
      ...lines,
      "",
    ].join("\n");
  }
}

async function parseJsonBody(request: Request): Promise<unknown> {
  const text = await request.text();
  if (text === "") return undefined;
  try {
    return JSON.parse(text);
  } catch {
    throw new HttpError(400, { error: "Invalid request", details: ["the body is not valid JSON"] });
  }
}
