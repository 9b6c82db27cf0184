/** Sends requests to Consul with failover: to the local agents first, then to the servers. */
import { readFileSync } from "node:fs";
import { Agent as HttpAgent } from "node:http";
import { Agent as HttpsAgent } from "node:https";
import type { LeaseLogger } from "./log";
import { describeError } from "../shared/errors";
import { startHttpRequest, type HttpResponse } from "../shared/http";

/**
 * Delay before an unanswered request is also sent to the next Consul endpoint. An agent responds in about 10 ms, and a
 * lease renewal must finish within a few seconds.
 */
const HEDGE_DELAY_MS = 400;
/**
 * Time for which a failed Consul endpoint is tried after the others. A stalled agent then delays one request per period
 * by HEDGE_DELAY_MS, instead of every request.
 */
const FAILURE_PENALTY_MS = 10_000;

/**
 * Delay before a failed Consul endpoint's old connections are closed. Requests in flight have ended by then, because a
 * request's timeout is always less than half of Consul's maximum lock-delay (60 s).
 */
const OLD_CONNECTION_CLOSE_MS = 60_000;

interface EndpointFailure {
  url: string;
  status?: number;
  text: string;
}

/** Every endpoint that was tried failed, timed out, or returned a status that calls for another endpoint. */
export class NoUsableResponseError extends Error {
  /** The first failure with status 403, if any. */
  readonly refused: EndpointFailure | undefined;

  /** @param failures one for each endpoint that was tried */
  constructor(failures: readonly EndpointFailure[]) {
    super(failures.map(({ url, text }) => `${url}: ${text}`).join("; ") || "no endpoint was queried");
    this.refused = failures.find(({ status }) => status === 403);
  }
}

/**
 * Returns whether an HTTP status may be specific to one endpoint, so that another could succeed. This includes 403,
 * because a new token does not reach all endpoints at once.
 */
const shouldTryNextEndpoint = (status: number) => status >= 500 || status === 429 || status === 403;

/**
 * A Consul agent or server, and the connection to it. The connection is kept alive until a request fails, because a TLS
 * handshake costs more than everything else that the lease program does.
 */
class Endpoint {
  readonly url: string;
  agent: HttpAgent;
  failedAt = -Infinity;
  /** Whether the next request may use an existing keep-alive connection. */
  mayReuseConnection = false;

  constructor(url: string) {
    this.url = url.replace(/\/$/, "");
    this.agent = this.#newAgent();
  }

  /**
   * Makes the next request open a new connection, and lets requests in flight continue. After a partition, an old
   * connection stays silent during its TCP retransmission backoff, while a new connection already works.
   */
  reconnect() {
    const { agent } = this;
    setTimeout(() => agent.destroy(), OLD_CONNECTION_CLOSE_MS).unref();
    this.agent = this.#newAgent();
    this.mayReuseConnection = false;
  }

  #newAgent() {
    return this.url.startsWith("https:") ? new HttpsAgent({ keepAlive: true }) : new HttpAgent({ keepAlive: true });
  }
}

/** The configured Consul agents and servers, with hedged requests and failover between them. */
export class ConsulEndpoints {
  private readonly endpoints: Endpoint[];
  private readonly caFile: string | undefined;
  private readonly now: () => number;
  private readonly log: LeaseLogger;
  /** The endpoint that gave the last usable response. */
  private lastResponder: Endpoint;

  /** @param urls in order of preference */
  constructor(urls: readonly string[], { caFile, now, log }: { caFile?: string; now: () => number; log: LeaseLogger }) {
    this.endpoints = urls.map((url) => new Endpoint(url));
    this.caFile = caFile;
    this.now = now;
    this.log = log;
    this.lastResponder = this.endpoints[0];
  }

  /** Returns the endpoints in configured order, but with recently failed ones last, oldest failure first. */
  private inPreferenceOrder() {
    const recentFailureAt = ({ failedAt }: Endpoint) =>
      this.now() - failedAt < FAILURE_PENALTY_MS ? failedAt : -Infinity;
    return [...this.endpoints].sort((a, b) =>
      recentFailureAt(a) === recentFailureAt(b) ? 0 : recentFailureAt(a) - recentFailureAt(b),
    );
  }

  /**
   * Sends a PUT request, and returns the first usable response of any endpoint.
   *
   * A request may therefore arrive twice or late, which is safe: renew, read, release and destroy are idempotent; a
   * duplicate session holds no lock and expires; and a session may reacquire its own lock. A lock that is acquired
   * after the release ends with its session.
   * @param request `timeoutMs` covers all endpoints together
   * @throws NoUsableResponseError if no endpoint gives a usable response in time
   */
  send(
    path: string,
    { token, body, timeoutMs }: { token: string; body?: string; timeoutMs: number },
  ): Promise<HttpResponse> {
    const order = this.inPreferenceOrder();
    const endsAt = this.now() + timeoutMs;
    // Clamped to zero, because this process or the machine may have been paused past the timeout.
    const remainingMs = () => Math.max(0, Math.round(endsAt - this.now()));
    const ca = this.readCaCertificate();
    /** The abort function of each request that is still waiting for a response. */
    const inFlight = new Map<Endpoint, () => void>();
    const failures: EndpointFailure[] = [];
    return new Promise((resolve, reject) => {
      let settled = false;
      let hedge: NodeJS.Timeout | undefined;
      const settle = (finish: () => void) => {
        settled = true;
        clearTimeout(hedge);
        for (const abort of inFlight.values()) abort();
        finish();
      };
      const handleFailure = (endpoint: Endpoint, failure: Omit<EndpointFailure, "url">) => {
        if (settled) return;
        inFlight.delete(endpoint);
        failures.push({ url: endpoint.url, ...failure });
        if (failure.status !== 403) this.recordFailure(endpoint);
        if (order.length > 0 && remainingMs() > 0) tryNext();
        else if (inFlight.size === 0) settle(() => reject(new NoUsableResponseError(failures)));
      };
      const tryNext = () => {
        clearTimeout(hedge);
        const endpoint = order.shift();
        if (endpoint === undefined) return;
        const { mayReuseConnection } = endpoint;
        const { response, abort } = startHttpRequest(`${endpoint.url}${path}`, {
          method: "PUT",
          headers: { "x-consul-token": token },
          body,
          ca,
          agent: endpoint.agent,
          timeoutMs: remainingMs(),
        });
        inFlight.set(endpoint, abort);
        hedge = setTimeout(tryNext, HEDGE_DELAY_MS);
        response.then(
          (result) => {
            if (settled) return;
            if (shouldTryNextEndpoint(result.status))
              return handleFailure(endpoint, {
                status: result.status,
                text: `answered ${result.status}: ${result.text.trim().slice(0, 200)}`,
              });
            inFlight.delete(endpoint);
            this.recordSuccess(endpoint, [...inFlight.keys()], failures);
            settle(() => resolve(result));
          },
          (error) => {
            if (settled || !mayReuseConnection || error.code === "TIMEOUT")
              return handleFailure(endpoint, { text: describeError(error) });
            // The peer closed the keep-alive connection. A new connection may work, so retry the same endpoint.
            inFlight.delete(endpoint);
            endpoint.reconnect();
            order.unshift(endpoint);
            tryNext();
          },
        );
      };
      tryNext();
    });
  }

  private recordFailure(endpoint: Endpoint) {
    endpoint.failedAt = this.now();
    endpoint.reconnect();
  }

  /**
   * Marks `endpoint` as healthy, and logs a switch of endpoints.
   * @param unresponsive endpoints that got the same request and have not responded; they are marked as failed
   */
  private recordSuccess(endpoint: Endpoint, unresponsive: readonly Endpoint[], failures: readonly EndpointFailure[]) {
    endpoint.failedAt = -Infinity;
    endpoint.mayReuseConnection = true;
    const rank = (other: Endpoint) => this.endpoints.indexOf(other);
    for (const other of unresponsive) this.recordFailure(other);
    if (endpoint === this.lastResponder) return;
    const why = [
      ...failures.map(({ url, text }) => `${url}: ${text}`),
      ...unresponsive.map(({ url }) => `${url}: no answer yet`),
    ].join("; ");
    if (rank(endpoint) > rank(this.lastResponder))
      this.log(
        "warning",
        "consul-endpoint",
        `switched to Consul at ${endpoint.url} because ${this.lastResponder.url} is failing; check the Consul agent or server there`,
        { why },
      );
    else this.log("info", "consul-endpoint", `Consul responds at ${endpoint.url} again`);
    this.lastResponder = endpoint;
  }

  /** Reads the CA file. Called for each request, so that rotating the CA needs no restart. */
  private readCaCertificate() {
    if (this.caFile === undefined) return undefined;
    try {
      return readFileSync(this.caFile, "utf8");
    } catch {
      // Without the CA, a request to an https endpoint fails with a certificate error, which is logged.
      return undefined;
    }
  }
}
