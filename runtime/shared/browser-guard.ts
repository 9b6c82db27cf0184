/** Makes an HTTP server of Node.js or Bun refuse foreign web pages, by the policy of contracts/hosts.ts. */
import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type { Duplex } from "node:stream";
import {
  BROWSER_POLICY_ENV_VARIABLE,
  EMBEDDING_HEADERS,
  internalPolicy,
  type BrowserPolicy,
} from "../../contracts/hosts";

type FetchHandler = (request: Request, server: unknown) => Response | Promise<Response>;
export interface BunRuntime {
  serve: (options: { fetch?: FetchHandler }) => unknown;
}

const ALLOW_ORIGIN = "access-control-allow-origin";

/** Returns the task's policy. Outside Nomad, as on the legacy host, only IP addresses and localhost are accepted. */
function readPolicy(): BrowserPolicy {
  const json = process.env[BROWSER_POLICY_ENV_VARIABLE];
  return json ? JSON.parse(json) : internalPolicy();
}

/** Returns a function from a request's headers to the body of its refusal, or to undefined if it may pass. */
function createCheck(policy: BrowserPolicy): (host?: string | null, origin?: string | null) => string | undefined {
  const hosts = new RegExp(policy.hosts, "i");
  return (host, origin) => {
    if (typeof host === "string" && !hosts.test(host)) return JSON.stringify({ error: policy.hostRefusal });
    if (typeof origin !== "string" || policy.origins.includes(origin.toLowerCase())) return undefined;
    if (policy.sameOrigin && origin.replace(/^https?:\/\//, "") === host) return undefined;
    return JSON.stringify({ error: policy.originRefusal });
  };
}

/** Guards a server of node:http, or all of them if given `Server.prototype`. No listener sees a refused request. */
export function guardServer(server: Server, policy: BrowserPolicy = readPolicy()): Server {
  const check = createCheck(policy);
  const emit = server.emit as (...args: unknown[]) => boolean;
  server.emit = function (this: Server, event: string | symbol, ...args: unknown[]): boolean {
    if (event !== "request" && event !== "upgrade") return emit.call(this, event, ...args);
    const { host, origin } = (args[0] as IncomingMessage).headers;
    const refusal = check(host, origin);
    if (event === "request") {
      const response = args[1] as ServerResponse;
      for (const [name, value] of Object.entries(EMBEDDING_HEADERS)) response.setHeader(name, value);
      if (refusal) response.writeHead(403, { "content-type": "application/json" }).end(refusal);
    } else if (refusal) (args[1] as Duplex).destroy();
    return refusal !== undefined || emit.call(this, event, ...args);
  };
  return server;
}

/** Guards every server that `bun.serve` starts from now on. */
export function guardBunServers(bun: BunRuntime, policy: BrowserPolicy = readPolicy()): void {
  const check = createCheck(policy);
  const guard = (handle: FetchHandler): FetchHandler =>
    async function (this: unknown, request, server) {
      const origin = request.headers.get("origin");
      const refusal = check(request.headers.get("host"), origin);
      if (refusal) return new Response(refusal, { status: 403, headers: { "content-type": "application/json" } });
      const response = await handle.call(this, request, server);
      // A handler returns nothing after a WebSocket upgrade.
      if (!response) return response;
      const { headers } = response;
      for (const [name, value] of Object.entries(EMBEDDING_HEADERS)) if (!headers.has(name)) headers.set(name, value);
      // The app allows any origin. A page could request a response without Origin, then read it from the cache.
      if (origin === null) headers.delete(ALLOW_ORIGIN);
      else if (headers.has(ALLOW_ORIGIN)) headers.set(ALLOW_ORIGIN, origin);
      return response;
    };
  const { serve } = bun;
  bun.serve = (options) => serve(options.fetch ? { ...options, fetch: guard(options.fetch) } : options);
}
