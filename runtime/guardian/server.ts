/** The guardian's HTTP server. Serves /healthz, /metrics and the list of open incidents, and sends a test alert. */
import { createServer, type IncomingMessage, type Server } from "node:http";
import { guardServer } from "../shared/browser-guard";
import type { Guardian } from "./guardian";
import { formatMetrics } from "./metrics";
import { OPEN_PAGES_HTTP_PATH } from "./paging/conditions";

type Reply = [status: number, type?: string, body?: string];

const NOT_FOUND: Reply = [404, "text/plain", "not found\n"];
const json = (value: object, status: number = 200): Reply => [status, "application/json", JSON.stringify(value)];

async function answer(request: IncomingMessage, guardian: Guardian, token: string): Promise<Reply> {
  const { method, url = "/", headers, socket } = request;
  const [path] = url.split("?");
  if (method === "GET" || method === "HEAD") return answerRead(path, guardian);
  const isLocal = /^(::ffff:)?127\.0\.0\.1$/.test(socket.remoteAddress ?? "");
  if (!isLocal || headers.authorization !== `Bearer ${token}`) return [403];
  return method === "POST" && path === "/alerts/test" ? json(await guardian.testAlerts()) : NOT_FOUND;
}

/** Answers a request that needs no credential, and so has only the guardian's methods that change nothing. */
function answerRead(
  path: string,
  guardian: Pick<Guardian, "reportOpenPages" | "checkHealth" | "collectMetrics">,
): Reply {
  if (path === OPEN_PAGES_HTTP_PATH) return json(guardian.reportOpenPages());
  if (path === "/healthz") {
    const { ok, detail } = guardian.checkHealth();
    return json({ status: ok ? "ok" : "stalled", detail }, ok ? 200 : 503);
  }
  if (path !== "/metrics") return NOT_FOUND;
  return [200, "text/plain; version=0.0.4", formatMetrics(guardian.collectMetrics())];
}

/**
 * Starts the server, and resolves once it is listening.
 * @param port Use 0 for any free port.
 * @param token Required for every request that is not a read, which must also come from loopback.
 */
export function startHttpServer(port: number, guardian: Guardian, token: string): Promise<Server> {
  const server = createServer((request, response) => {
    answer(request, guardian, token).then(
      ([status, type, body]) => response.writeHead(status, type ? { "content-type": type } : {}).end(body),
      () => response.destroy(),
    );
  });
  guardServer(server);
  return new Promise((resolve, reject) => server.once("error", reject).listen(port, "0.0.0.0", () => resolve(server)));
}
