/**
 * The guardian's HTTP server. Serves /healthz, /metrics and the list of open incidents, and receives alerts from
 * Prometheus.
 */
import { createServer, type IncomingMessage, type Server } from "node:http";
import type { Guardian } from "./guardian";
import { formatMetrics } from "./metrics";
import { OPEN_PAGES_HTTP_PATH } from "./paging/conditions";

/** Size limit for one request from Prometheus. */
const MAX_REQUEST_BYTES = 2 ** 20;

type Reply = [status: number, type?: string, body?: string];

const json = (value: object, status: number = 200): Reply => [status, "application/json", JSON.stringify(value)];

async function answer(request: IncomingMessage, guardian: Guardian): Promise<Reply> {
  const { method, url = "/", headers, socket } = request;
  const [path] = url.split("?");
  // Only a browser sends Origin. A web page must not forge alerts through an operator's browser.
  if (method === "POST" && headers.origin !== undefined) return [403];
  if (method === "POST" && path === "/api/v2/alerts") {
    let body = "";
    for await (const chunk of request) if ((body += chunk).length > MAX_REQUEST_BYTES) return [413];
    return [guardian.prometheusAlerts.receive(body) ? 200 : 400];
  }
  if (method === "POST" && path === "/alerts/test" && /^(::ffff:)?127\.0\.0\.1$/.test(socket.remoteAddress ?? ""))
    return json(await guardian.testAlerts());
  if (path === OPEN_PAGES_HTTP_PATH) return json(guardian.reportOpenPages());
  if (path === "/healthz") {
    const { ok, detail } = guardian.checkHealth();
    return json({ status: ok ? "ok" : "stalled", detail }, ok ? 200 : 503);
  }
  if (path !== "/metrics") return [404, "text/plain", "not found\n"];
  if (headers["x-prometheus-scrape-timeout-seconds"]) guardian.prometheusAlerts.recordScrape();
  return [200, "text/plain; version=0.0.4", formatMetrics(guardian.collectMetrics())];
}

/**
 * Starts the server, and resolves once it is listening.
 * @param port Use 0 for any free port.
 */
export function startHttpServer(port: number, guardian: Guardian): Promise<Server> {
  const server = createServer((request, response) => {
    answer(request, guardian).then(
      ([status, type, body]) => response.writeHead(status, type ? { "content-type": type } : {}).end(body),
      () => response.destroy(),
    );
  });
  return new Promise((resolve, reject) => server.once("error", reject).listen(port, "0.0.0.0", () => resolve(server)));
}
