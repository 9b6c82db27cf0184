/**
 * Open-loop load generator: sends requests at a constant rate without waiting for responses, because waiting would hide
 * a stalled service. It never retries, so every failure that a client would see is counted.
 */
import { randomBytes } from "node:crypto";
import http from "node:http";
import { setTimeout as pause } from "node:timers/promises";
import { Duration } from "../../../contracts/units";
import { RequestTally, type RequestFailureKind, type LoadTestResult } from "./tally";
import { refuseInDryRun } from "../../../scripts/command/write-guard";

interface LoadTestOptions {
  /** Base URL of the service, such as "http://127.0.0.1:18787". */
  readonly url: string;
  /** Requests per second. */
  readonly rate: number;
  /** How long to send requests. @default until `signal` is aborted */
  readonly duration?: Duration;
  /** Paths for GET requests, used round-robin. @default ["/health"] */
  readonly reads?: readonly string[];
  /** A non-idempotent POST request, and its share of all requests, from 0 to 1. @default none */
  readonly write?: { readonly path: string; readonly body: (id: string) => unknown; readonly share: number };
  /**
   * Bearer token to send with every request.
   * @default none
   */
  readonly token?: string;
  /** Timeout of each request. @default 10 s */
  readonly timeout?: Duration;
  /** Aborting this signal stops the load test from sending requests. Requests in flight are still awaited. */
  readonly signal?: AbortSignal;
}

/** Default request timeout: far longer than a user would wait, and shorter than the gateway's timeout. */
const DEFAULT_RESPONSE_TIMEOUT = Duration.seconds(10);
/**
 * Idle time after which a connection is not reused. The gateway closes idle connections after 30 s, and a request could
 * race with that.
 */
const IDLE_CONNECTION_TIMEOUT = Duration.seconds(10);
/** Shortest pause between batches of requests. Timers are inaccurate below one millisecond. */
const MIN_SEND_INTERVAL_MS = 2;
const MAX_DETAIL_LENGTH = 160;

/** A running load test: its ID, its final result, and its result so far. */
interface RunningLoadTest {
  readonly run: string;
  readonly done: Promise<LoadTestResult>;
  readonly currentResult: () => LoadTestResult;
}

/** Starts sending requests at a constant rate. */
export function startLoadTest(options: LoadTestOptions): RunningLoadTest {
  const {
    url,
    rate,
    duration,
    reads = ["/health"],
    write,
    token,
    timeout = DEFAULT_RESPONSE_TIMEOUT,
    signal,
  } = options;
  const target = new URL(url);
  if (target.protocol !== "http:")
    throw new Error(
      `the gateway's URL must use http, not ${target.protocol}; for example --url http://127.0.0.1:18787`,
    );
  if (!(rate > 0) || reads.length === 0)
    throw new Error(
      "a load test needs a rate above 0 requests a second and a path to read; for example --rate 200 --read /health",
    );
  const run = `load-${randomBytes(4).toString("hex")}`;
  const tally = new RequestTally(run, rate);
  const agent = new http.Agent({ keepAlive: true, timeout: IDLE_CONNECTION_TIMEOUT.milliseconds, scheduling: "lifo" });
  const began = performance.now();
  const now = (): number => performance.now() - began;
  const limit = duration ? Math.round((rate * duration.milliseconds) / 1_000) : Infinity;
  const inFlight = new Set<Promise<void>>();
  // Cap the requests in flight at rate × timeout. That number is exceeded only when this machine falls behind schedule,
  // and further requests would exhaust its file descriptors.
  const maxInFlight = Math.ceil((rate * timeout.milliseconds) / 1_000);

  const send = async (n: number): Promise<void> => {
    const id = `${run}-${n + 1}`;
    const dueMs = (n * 1_000) / rate;
    const isWrite = write !== undefined && shouldSendWriteRequest(n, write.share);
    const body = isWrite ? JSON.stringify(write.body(id)) : undefined;
    const method = isWrite ? "POST" : "GET";
    const sentMs = now();
    const failure = await sendOnce({
      target,
      path: isWrite ? write.path : reads[n % reads.length],
      method,
      body,
      agent,
      timeout,
      headers: { "x-request-id": id, ...(token ? { authorization: `Bearer ${token}` } : {}) },
    });
    tally.add({ id, method, dueMs, sentMs, endMs: now(), ...(failure ? { failure } : {}) });
  };

  const sendAll = async (): Promise<LoadTestResult> => {
    for (let n = 0; n < limit && !signal?.aborted;) {
      for (
        const due = Math.min(limit, Math.floor((now() * rate) / 1_000) + 1);
        n < due && inFlight.size < maxInFlight;
        n++
      ) {
        const sent = send(n).finally(() => inFlight.delete(sent));
        inFlight.add(sent);
      }
      if (n < limit)
        await pause(Math.max(MIN_SEND_INTERVAL_MS, (n * 1_000) / rate - now()), undefined, { signal }).catch(
          () => undefined,
        );
    }
    const ended = now();
    await Promise.all(inFlight);
    agent.destroy();
    return tally.result(ended / 1_000);
  };
  return { run, done: sendAll(), currentResult: () => tally.result(now() / 1_000) };
}

/**
 * Returns whether request number `n` is selected when a fraction `share` of all requests is picked at even intervals.
 * For 0.3, three of any ten consecutive requests are selected.
 */
export function shouldSendWriteRequest(n: number, share: number): boolean {
  return Math.floor((n + 1) * share + 1e-9) > Math.floor(n * share + 1e-9);
}

interface LoadRequest {
  readonly target: URL;
  readonly path: string;
  readonly method: string;
  readonly body: string | undefined;
  readonly agent: http.Agent;
  readonly timeout: Duration;
  readonly headers: Readonly<Record<string, string>>;
}

/** Sends one request without retrying. Returns the failure, or undefined on success. */
function sendOnce({
  target,
  path,
  method,
  body,
  agent,
  timeout,
  headers,
}: LoadRequest): Promise<{ kind: RequestFailureKind; detail: string } | undefined> {
  refuseInDryRun("generate load");
  return new Promise((settle) => {
    let timedOut = false;
    const request = http.request({
      host: target.hostname,
      port: target.port || 80,
      path,
      method,
      agent,
      headers: {
        host: target.host,
        ...headers,
        ...(body === undefined
          ? {}
          : { "content-type": "application/json", "content-length": Buffer.byteLength(body) }),
      },
    });
    const timer = setTimeout(() => {
      timedOut = true;
      request.destroy(new Error(`no response within ${timeout}`));
    }, timeout.milliseconds);
    const end = (failure?: { kind: RequestFailureKind; detail: string }): void => {
      clearTimeout(timer);
      settle(failure);
    };
    const broken = (error: Error & { readonly code?: string }): void =>
      end({
        kind: timedOut ? "timeout" : "connection",
        detail: [error.code, error.message].filter(Boolean).join(" ").slice(0, MAX_DETAIL_LENGTH),
      });
    request.on("error", broken);
    request.once("response", (response) => {
      let text = "";
      response
        .setEncoding("utf8")
        .on("data", (part: string) => (text.length < MAX_DETAIL_LENGTH ? (text += part) : undefined));
      response.on("error", broken);
      response.once("end", () => {
        const { statusCode = 0 } = response;
        end(
          statusCode >= 200 && statusCode < 300
            ? undefined
            : {
                kind: "status",
                detail: `${statusCode} ${text.replaceAll(/\s+/g, " ").trim().slice(0, MAX_DETAIL_LENGTH)}`,
              },
        );
      });
    });
    request.end(body);
  });
}
