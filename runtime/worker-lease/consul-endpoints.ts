/** Asks Consul wherever it answers: the local agents first, then the servers. */
import { readFileSync } from "node:fs";
import { Agent as HttpAgent } from "node:http";
import { Agent as HttpsAgent } from "node:https";
import { describeError, type Log } from "./log";
import { sendRequest, type HttpResponse } from "./http";

/** Without an answer for so long, the next one is asked as well: an agent answers in some 10 ms, and a renewal has some seconds in all. */
const HEDGE_DELAY_MS = 400;
/** One that failed is asked after the others for so long: a stalled agent costs one HEDGE_MS in it, and not one a request. */
const FAILURE_PENALTY_MS = 10_000;

/** Of a connection that failed: longer than any request on it may take, which is less than half of Consul's longest lock-delay. */
const OLD_CONNECTION_CLOSE_MS = 60_000;

export interface EndpointFailure {
  url: string;
  status?: number;
  text: string;
}

/** Nobody gave an answer that decides. */
export class NoUsableResponseError extends Error {
  /** The first failure with status 403, if any. */
  readonly refused: EndpointFailure | undefined;

  /** @param failures one an endpoint that was asked */
  constructor(failures: readonly EndpointFailure[]) {
    super(failures.map(({ url, text }) => `${url}: ${text}`).join("; ") || "no endpoint was queried");
    this.refused = failures.find(({ status }) => status === 403);
  }
}

/** Of the whole endpoint, or of its view: another one may know better. 403: a new token is not known everywhere at once. */
const shouldTryNextEndpoint = (status: number) => status >= 500 || status === 429 || status === 403;

/** One agent or server, and the connection to it: kept while all is well, since a new one with TLS costs more than all else that the lease does. */
class Endpoint {
  readonly url: string;
  agent: HttpAgent;
  failedAt = -Infinity;
  /** Whether there may be a connection that was kept. */
  mayReuseConnection = false;

  constructor(url: string) {
    this.url = url.replace(/\/$/, "");
    this.agent = this.#newAgent();
  }

  /**
   * One that was kept open through a partition is silent for as long as its
   * retransmissions pause, when a new one works again: after any failure the next
   * request gets a new one. Those under way go on.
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

export class ConsulEndpoints {
  private readonly endpoints: Endpoint[];
  private readonly caFile: string | undefined;
  private readonly now: () => number;
  private readonly log: Log;
  /** The endpoint that gave the last usable response. */
  private lastResponder: Endpoint;

  /** @param urls in the order in which they are asked */
  constructor(urls: readonly string[], { caFile, now, log }: { caFile?: string; now: () => number; log: Log }) {
    this.endpoints = urls.map((url) => new Endpoint(url));
    this.caFile = caFile;
    this.now = now;
    this.log = log;
    this.lastResponder = this.endpoints[0];
  }

  /** Those that failed lately last, the one that failed longest ago first. */
  private inPreferenceOrder() {
    const recentFailureAt = ({ failedAt }: Endpoint) =>
      this.now() - failedAt < FAILURE_PENALTY_MS ? failedAt : -Infinity;
    return [...this.endpoints].sort((a, b) =>
      recentFailureAt(a) === recentFailureAt(b) ? 0 : recentFailureAt(a) - recentFailureAt(b),
    );
  }

  /**
   * Every request of the lease may arrive twice, or late: renewing, reading, giving
   * back and destroying have one outcome however often they are done; a session that
   * is made twice holds nothing and ends by itself; and a session takes a lock that it
   * holds already once more. One that arrives after the release ends with the session.
   * @param request `timeoutMs`: over all endpoints
   * @throws Unanswered when nobody answers in time, or only by what leaves it open
   */
  send(
    path: string,
    { token, body, timeoutMs }: { token: string; body?: string; timeoutMs: number },
  ): Promise<HttpResponse> {
    const order = this.inPreferenceOrder();
    const endsAt = this.now() + timeoutMs;
    // Never less than nothing: this process, or the machine, may have stood still.
    const remainingMs = () => Math.max(0, Math.round(endsAt - this.now()));
    const ca = this.readCaCertificate();
    /** asked, not answered yet: how to let go of them */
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
        const { response, abort } = sendRequest(`${endpoint.url}${path}`, {
          method: "PUT",
          headers: { "x-consul-token": token },
          body,
          ca,
          agent: endpoint.agent,
          timeoutMs: remainingMs(),
        });
        inFlight.set(endpoint, abort);
        if (order.length > 0) hedge = setTimeout(tryNext, HEDGE_DELAY_MS);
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
            // The other side has closed it meanwhile, which says nothing of a new one.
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

  /** @param unresponsive asked before it or beside it, and not heard of */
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

  /** Read anew as well: an authority that is exchanged needs no restart. */
  private readCaCertificate() {
    if (this.caFile === undefined) return undefined;
    try {
      return readFileSync(this.caFile, "utf8");
    } catch {
      // Without it an https endpoint is not trusted, and says so.
      return undefined;
    }
  }
}
