/** Request handler of the RL service double. It uses no Bun API, so it runs in Bun and can be tested in Node. */
import { POST_HANDLERS, type SleepFunction } from "./handlers";
import { HttpError } from "./model";
import { REQUEST_VALIDATORS, RL_ENDPOINT_PATHS, type RlEndpointPath, type RlRequestBodyByPath } from "./requests";
import type { RlServiceSettings } from "./settings";

const DOUBLE_HEADERS = { "x-gvfx-double": "rl-service" };

export interface RlService {
  readonly settings: RlServiceSettings;
  /** Returns the milliseconds since the process started. */
  readonly uptimeMs: () => number;
  readonly sleep: SleepFunction;
  /** Number of responses by `<path> <status>`, for /metrics. */
  readonly responseCounts: Map<string, number>;
}

export async function handleRequest(request: Request, service: RlService): Promise<Response> {
  const path = new URL(request.url).pathname;
  const response = await routeRequest(request, path, service);
  const key = `${(RL_ENDPOINT_PATHS as readonly string[]).includes(path) ? path : "other"} ${response.status}`;
  service.responseCounts.set(key, (service.responseCounts.get(key) ?? 0) + 1);
  return response;
}

async function routeRequest(request: Request, path: string, service: RlService): Promise<Response> {
  if (request.method === "GET") {
    if (path === "/") return jsonResponse({ status: "ready" });
    if (path === "/health") return healthResponse(service);
    if (path === "/metrics")
      return new Response(renderMetrics(service), {
        headers: { ...DOUBLE_HEADERS, "content-type": "text/plain; version=0.0.4; charset=utf-8" },
      });
  }
  if (!(path in REQUEST_VALIDATORS)) return jsonResponse({ detail: "Not Found" }, 404);
  if (request.method !== "POST") return jsonResponse({ detail: "Method Not Allowed" }, 405);
  return handlePost(path as RlEndpointPath, request, service);
}

async function handlePost<P extends RlEndpointPath>(path: P, request: Request, service: RlService): Promise<Response> {
  let body: unknown;
  try {
    body = await request.json();
  } catch {
    return jsonResponse({ detail: [{ type: "json_invalid", loc: ["body", 0], msg: "JSON decode error" }] }, 422);
  }
  const errors = REQUEST_VALIDATORS[path](body, ["body"]);
  if (errors.length > 0) return jsonResponse({ detail: errors }, 422);
  try {
    return jsonResponse(await POST_HANDLERS[path](body as RlRequestBodyByPath[P], service.settings, service.sleep));
  } catch (error) {
    if (error instanceof HttpError) return jsonResponse({ detail: error.detail }, error.status);
    throw error;
  }
}

function healthResponse({ settings, uptimeMs }: RlService): Response {
  const loaded = uptimeMs() >= settings.loadMs;
  const ml_dependencies = { stable_baselines3: loaded, nautilus_trader: loaded };
  if (settings.healthRequireMl && !loaded)
    return jsonResponse({ detail: { error: "ml_dependencies_missing", ml_dependencies } }, 503);
  return jsonResponse({
    status: "ok",
    environment: settings.environment,
    ml_dependencies,
    strict_model_inference: settings.strictModelInference,
    strict_backtest: settings.strictBacktest,
    timestamp: new Date().toISOString(),
    double: "rl-service",
  });
}

function renderMetrics({ responseCounts: answered }: RlService): string {
  const lines = [...answered].map(([key, count]) => {
    const [path, status] = key.split(" ");
    return `rl_service_double_answers_total{path="${path}",status="${status}"} ${count}`;
  });
  return [
    "# HELP rl_service_double_answers_total Answers of the double of the RL service.",
    "# TYPE rl_service_double_answers_total counter",
    ...lines,
    "",
  ].join("\n");
}

function jsonResponse(body: unknown, status = 200): Response {
  return Response.json(body, { status, headers: DOUBLE_HEADERS });
}
