/**
 * HTTP requests with timeouts and a size limit, for the typed clients in this folder. Redirects are not followed, so
 * that a token never reaches another server.
 */
import http from "node:http";
import https from "node:https";
import { gunzipSync } from "node:zlib";
import { HttpsProxyAgent } from "https-proxy-agent";
import pLimit, { type LimitFunction } from "p-limit";
import { NODE_KEEPALIVE_IDLE_MS } from "../../contracts/keepalive";
import { Duration } from "../../contracts/units";
import { refuseExampleHost } from "./example-hosts";
import { findProxy } from "./proxy";
import { runGuardedWrite } from "../command/write-guard";

/**
 * Default connection timeout. A direct tailnet connection opens in milliseconds, and a relayed one within two seconds.
 */
const CONNECT_TIMEOUT = Duration.seconds(5);
/** Default response timeout, sized for small requests. */
const RESPONSE_TIMEOUT = Duration.seconds(15);
/** Time allowed for each IP address of a hostname. Node's default of 250 ms is too short for a slow connection. */
const ADDRESS_ATTEMPT_TIMEOUT = Duration.seconds(2);
/** Response size limit, far above the largest expected response (a tailnet's device list). */
const MAX_BODY_BYTES = 16 * 2 ** 20;
/**
 * HTTPS connection pool. Its one-second idle timeout is far below any server's, so it never reuses a closed connection.
 */
const SHARED_AGENT = new https.Agent({
  keepAlive: true,
  timeout: 1_000,
  autoSelectFamilyAttemptTimeout: ADDRESS_ATTEMPT_TIMEOUT.milliseconds,
});
/**
 * Most concurrent requests to one server with `reuseConnections`. Nomad rejects a client's connections beyond 100
 * (`http_max_conns_per_client`), so this leaves room for a second command.
 */
const MAX_SHARED_CONNECTIONS = 40;
/** The agent's own `maxSockets` would count the wait for a connection against a request's timeouts. */
const limiterByHost = new Map<string, LimitFunction>();

/** Why a request got no HTTP response. */
type UnreachableReason =
  | "refused"
  | "timeout"
  | "unrouted"
  | "name"
  | "untrusted"
  | "not-tls"
  | "client-certificate"
  | "interrupted"
  | "too-large"
  | "other";

/** A request got no HTTP response. */
export class Unreachable extends Error {
  /** @param maybeReceived whether the request may have reached a server, which may still carry it out */
  constructor(
    readonly reason: UnreachableReason,
    message: string,
    readonly maybeReceived = false,
  ) {
    super(message);
    this.name = "Unreachable";
  }
}

/**
 * The response has an unexpected status or format. Its body is omitted by default: it may repeat a secret that was
 * sent.
 */
export class UnexpectedResponse extends Error {
  /** @param explanation the server's own reason, where it is safe to show; it becomes the message */
  constructor(
    readonly status: number,
    what: string,
    readonly explanation?: string,
  ) {
    super(explanation ?? `${what} answered with status ${status}`);
    this.name = "UnexpectedResponse";
  }
}

export interface TransportOptions {
  /** PEM of the CA to trust. @default the system's CAs */
  readonly ca?: string;
  /** Name that the server's certificate must carry. @default the URL's host */
  readonly serverName?: string;
  /** The client certificate (`cert`) and its private key (`key`), in PEM. @default none */
  readonly cert?: string;
  readonly key?: string;
  /** Disables certificate verification, at the operator's request. @default false */
  readonly skipVerify?: boolean;
  /** `user:password` for HTTP basic authentication. @default none */
  readonly auth?: string;
  /** Connects to this Unix socket instead of the URL's host. */
  readonly socketPath?: string;
  /**
   * Shares a limited number of TLS connections within a burst of GET requests, which saves their handshakes.
   * @default false
   */
  readonly reuseConnections?: boolean;
  /** Asks the server to compress a response that is not streamed. @default false */
  readonly compress?: boolean;
  /** Aborts the request. */
  readonly signal?: AbortSignal;
  /** Time allowed to establish the connection. @default 5 s */
  readonly connectTimeout?: Duration;
  /** Time allowed for the complete response. @default 15 s */
  readonly responseTimeout?: Duration;
}

export interface RequestOptions extends TransportOptions {
  readonly method?: "GET" | "HEAD" | "POST" | "PUT" | "PATCH" | "DELETE";
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array;
  /** Streams the body of a 200 response, of any size. {@link responseTimeout} then applies to each chunk. */
  readonly onData?: (chunk: Buffer) => void;
}

export interface HttpResponse {
  readonly status: number;
  readonly headers: http.IncomingHttpHeaders;
  readonly text: string;
  /**
   * The server's clock (its Date header, in whole seconds) minus this machine's clock at the midpoint of the request.
   */
  readonly clockOffset: ClockOffset | undefined;
}

/** How far a remote clock is ahead of this machine's, and the margin of error, both in milliseconds. */
export interface ClockOffset {
  readonly milliseconds: number;
  readonly uncertainty: number;
}

/** Sends one HTTP request. @throws Unreachable when there is no HTTP response */
export function request(url: string, options: RequestOptions = {}): Promise<HttpResponse> {
  const { method = "GET" } = options;
  if (method === "GET" && options.reuseConnections) {
    const { host } = new URL(url);
    const limit = limiterByHost.get(host) ?? pLimit(MAX_SHARED_CONNECTIONS);
    limiterByHost.set(host, limit);
    return limit(() => sendRequest(url, options));
  }
  if (method === "GET" || method === "HEAD") return sendRequest(url, options);
  // Name only the host: a webhook's path is a secret.
  return runGuardedWrite(() => sendRequest(url, options), `send a ${method} request to ${new URL(url).host}`);
}

function sendRequest(url: string, options: RequestOptions): Promise<HttpResponse> {
  const { protocol, host } = new URL(url);
  const secure = protocol === "https:";
  const {
    method = "GET",
    headers,
    body,
    signal,
    onData,
    connectTimeout = CONNECT_TIMEOUT,
    responseTimeout = RESPONSE_TIMEOUT,
  } = options;
  const compress = options.compress && !onData;
  const limits = { autoSelectFamilyAttemptTimeout: ADDRESS_ATTEMPT_TIMEOUT.milliseconds, keepAlive: false };

  return new Promise((resolve, reject) => {
    refuseExampleHost(host);
    const proxy = findProxy(new URL(url));
    // The connection to the proxy needs its own abort signal. Until the CONNECT tunnel is established, the request has
    // no socket, so destroying the request would not close that connection.
    const tunnel = new AbortController();
    const agent = proxy
      ? new HttpsProxyAgent(proxy, { ...limits, signal: tunnel.signal })
      : secure && options.reuseConnections && method === "GET"
        ? SHARED_AGENT
        : new (secure ? https : http).Agent(limits);
    const sentAt = Date.now();
    const route = proxy ? `${host} (through the proxy ${proxy.host})` : (options.socketPath ?? host);
    let connected = false;
    const send = (secure ? https : http).request(url, {
      method,
      agent,
      signal,
      ca: options.ca,
      cert: options.cert,
      key: options.key,
      ...(options.skipVerify ? { rejectUnauthorized: false } : {}),
      ...(options.auth ? { auth: options.auth } : {}),
      ...(options.socketPath ? { socketPath: options.socketPath } : {}),
      ...(options.serverName ? { servername: options.serverName } : {}),
      headers: {
        ...headers,
        ...(compress ? { "accept-encoding": "gzip" } : {}),
        ...(body === undefined ? {} : { "content-length": Buffer.byteLength(body) }),
      },
    });
    const connectTimer = setTimeout(
      () => failed(new Unreachable("timeout", `${route} did not answer within ${connectTimeout}`)),
      connectTimeout.milliseconds,
    );
    const responseTimer = setTimeout(
      () =>
        send.destroy(
          new Unreachable("timeout", `${host} did not finish its response within ${responseTimeout}`, connected),
        ),
      responseTimeout.milliseconds,
    );
    const settle = (): void => {
      clearTimeout(connectTimer);
      clearTimeout(responseTimer);
    };
    const failed = (error: Error): void => {
      settle();
      reject(error instanceof Unreachable ? error : toUnreachable(route, error, connected));
      tunnel.abort();
      send.destroy();
    };

    // Detect a failed CONNECT, which the proxy agent would otherwise present as the server's response.
    send.once("proxyConnect", ({ statusCode }: { readonly statusCode: number }) => {
      if (statusCode !== 200) failed(new Unreachable("refused", `${route}: the proxy answered ${statusCode}`));
    });
    const onConnect = (): void => {
      connected = true;
      // Without keepalive, a long call to a node that dies would wait for the whole response timeout.
      send.socket?.setKeepAlive(true, NODE_KEEPALIVE_IDLE_MS);
      clearTimeout(connectTimer);
    };
    send.once("socket", (socket) =>
      send.reusedSocket ? onConnect() : socket.once(secure ? "secureConnect" : "connect", onConnect),
    );
    send.on("error", failed);
    send.once("response", (response) => {
      clearTimeout(connectTimer);
      const arrivedAt = Date.now();
      const chunks: Buffer[] = [];
      let length = 0;
      response.on("data", (chunk: Buffer) => {
        if (onData && response.statusCode === 200) {
          responseTimer.refresh();
          return onData(chunk);
        }
        chunks.push(chunk);
        length += chunk.length;
        if (length > MAX_BODY_BYTES) send.destroy(tooLarge(host));
      });
      response.once("error", failed);
      response.once("end", () => {
        settle();
        let content = Buffer.concat(chunks);
        try {
          if (compress && length > 0 && response.headers["content-encoding"] === "gzip")
            content = gunzipSync(content, { maxOutputLength: MAX_BODY_BYTES });
        } catch (error) {
          const { code } = error as NodeJS.ErrnoException;
          return failed(code === "ERR_BUFFER_TOO_LARGE" ? tooLarge(host) : (error as Error));
        }
        resolve({
          status: response.statusCode ?? 0,
          headers: response.headers,
          text: content.toString("utf8"),
          clockOffset: estimateClockOffset(response.headers.date, sentAt, arrivedAt),
        });
      });
    });
    send.end(body);
  });
}

const tooLarge = (host: string): Unreachable =>
  new Unreachable("too-large", `${host} answered with more than ${MAX_BODY_BYTES} bytes`, true);

interface FailoverOptions extends RequestOptions {
  /**
   * Returns true for a response that should cause a failover. That response is still used if no server does better.
   * @default never
   */
  readonly skip?: (response: HttpResponse) => boolean;
}

/**
 * Sends a request to each server in turn until one responds.
 * @throws Unreachable if none responds. It names the first address, which is the one that operators know.
 */
export async function requestWithFailover(
  system: string,
  addresses: readonly string[],
  path: string,
  { skip, ...options }: FailoverOptions,
): Promise<HttpResponse> {
  let firstError: unknown;
  let skipped: HttpResponse | undefined;
  for (const address of addresses) {
    try {
      const response = await request(address.replace(/\/$/, "") + path, options);
      if (!skip?.(response)) return response;
      skipped = response;
    } catch (error) {
      if (!isRetryable(error, options.method)) throw error;
      firstError ??= error;
    }
  }
  if (skipped) return skipped;
  throw firstError ?? new Unreachable("other", `no address of ${system} is known`);
}

/** Delay before also trying the next server. A healthy server on a tailnet answers a small read within this time. */
const HEDGE_AFTER = Duration.ms(300);

/**
 * Like {@link requestWithFailover}, but for small reads: tries the next server after a short delay instead of waiting
 * for a timeout. If there is still no response, each server gets the request a second time, because the first one hangs
 * if the server forwarded it to a failed leader.
 * @returns the first response, and the address that gave it
 */
export function requestHedged(
  system: string,
  addresses: readonly string[],
  path: string,
  { skip, hedgeAfter = HEDGE_AFTER, ...options }: FailoverOptions & { readonly hedgeAfter?: Duration },
): Promise<HttpResponse & { readonly address: string }> {
  const ended = new AbortController();
  const signal = AbortSignal.any([ended.signal, ...(options.signal ? [options.signal] : [])]);
  const attempts: Promise<HttpResponse & { address: string }>[] = [];
  let [pending, timer]: [number, NodeJS.Timeout?] = [0];
  return new Promise<HttpResponse & { address: string }>((resolve) => {
    const start = (): void => {
      const address = addresses[attempts.length % addresses.length];
      const attempt = requestWithFailover(system, address ? [address] : [], path, { ...options, signal }).then(
        (response) => ({ ...response, address }),
      );
      attempts.push(attempt);
      pending += 1;
      clearTimeout(timer);
      if (addresses.length > 1 && attempts.length < 2 * addresses.length)
        timer = setTimeout(start, hedgeAfter.milliseconds);
      attempt.then((response) => (skip?.(response) ? fail() : resolve(response)), fail);
    };
    const fail = (): void => {
      pending -= 1;
      if (attempts.length < addresses.length && !signal.aborted) start();
      else if (pending === 0) resolve(Promise.any(attempts).catch(() => attempts[0]));
    };
    start();
  }).finally(() => {
    clearTimeout(timer);
    ended.abort();
  });
}

/**
 * Whether a failed request may be sent again. A POST that may have reached a server is never retried, because it may
 * have taken effect.
 */
export function isRetryable(error: unknown, method: RequestOptions["method"]): boolean {
  return error instanceof Unreachable && error.reason !== "interrupted" && !(method === "POST" && error.maybeReceived);
}

/** Returns the response if its status is 200. @throws UnexpectedResponse otherwise */
export function requireStatus200(response: HttpResponse, what: string): HttpResponse {
  if (response.status !== 200) throw new UnexpectedResponse(response.status, what);
  return response;
}

/** Returns the parsed body of a response. @throws UnexpectedResponse unless the status is 200 and the body is JSON */
export function requireJson(response: HttpResponse, what: string): unknown {
  return parseJsonBody(requireStatus200(response, what), what);
}

/**
 * Parses the response body as JSON.
 * @throws UnexpectedResponse when the body is not JSON
 */
export function parseJsonBody(response: HttpResponse, what: string): unknown {
  try {
    return JSON.parse(response.text);
  } catch {
    throw new UnexpectedResponse(response.status, `${what} (not JSON)`);
  }
}

/**
 * Estimates a server's clock offset from its timestamp. The timestamp is truncated to whole seconds, so 500 ms is
 * added.
 */
export function estimateClockOffset(
  date: string | number | undefined,
  sentAt: number,
  arrivedAt: number,
): ClockOffset | undefined {
  const serverTime = typeof date === "number" ? date * 1_000 : Date.parse(date ?? "");
  return Number.isNaN(serverTime)
    ? undefined
    : {
        milliseconds: Math.round(serverTime + 500 - (sentAt + arrivedAt) / 2),
        uncertainty: 500 + (arrivedAt - sentAt) / 2,
      };
}

const REASON_BY_ERROR_CODE: Readonly<Record<string, UnreachableReason>> = {
  ECONNREFUSED: "refused",
  ETIMEDOUT: "timeout",
  EHOSTUNREACH: "unrouted",
  ENETUNREACH: "unrouted",
  ENOTFOUND: "name",
  EAI_AGAIN: "name",
  ABORT_ERR: "interrupted",
  EPROTO: "not-tls",
  ERR_SSL_WRONG_VERSION_NUMBER: "not-tls",
  ERR_SSL_PACKET_LENGTH_TOO_LONG: "not-tls",
  ERR_SSL_TLSV13_ALERT_CERTIFICATE_REQUIRED: "client-certificate",
  ERR_SSL_SSLV3_ALERT_BAD_CERTIFICATE: "client-certificate",
  ERR_TLS_CERT_ALTNAME_INVALID: "untrusted",
};

function toUnreachable(host: string, error: Error & { readonly code?: string }, maybeReceived: boolean): Unreachable {
  const code = error.code ?? "";
  const reason = REASON_BY_ERROR_CODE[code] ?? (/CERT|SIGNATURE|SELF_SIGNED|ISSUER/.test(code) ? "untrusted" : "other");
  return new Unreachable(reason, `${host}: ${error.message || code || "no answer"}`, maybeReceived);
}
