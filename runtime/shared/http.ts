/** A minimal HTTP client for TCP and Unix sockets. Uses node:http, which both Bun and Node provide. */
import * as http from "node:http";
import * as https from "node:https";

/** Response size limit. An API response with 250 rows, the app's maximum page size, is a tenth of this. */
const MAX_BODY_BYTES = 8 * 2 ** 20;

interface HttpRequestOptions {
  /** @default "GET" */
  method?: string;
  headers?: Record<string, string>;
  body?: string;
  /** Unix socket to connect to. If set, the URL supplies only the path. */
  socketPath?: string;
  /** @default true */
  verifyTls?: boolean;
  /** CA certificate in PEM format. @default the system's CAs */
  ca?: string;
  /** Connection pool. @default a new connection, so that each request resolves the host name again */
  agent?: http.Agent | false;
  family?: 4;
  /** Timeout for the entire request, including the DNS lookup. */
  timeoutMs: number;
}

export interface HttpResponse {
  status: number;
  text: string;
  retryAfter?: string;
}

/** A response with an unexpected status. */
export class HttpStatusError extends Error {
  constructor(
    readonly status: number,
    message: string,
  ) {
    super(message);
  }
}

export const isForbidden = (error: unknown): boolean => error instanceof HttpStatusError && error.status === 403;

/**
 * Sends an HTTP request, and returns the response regardless of its status.
 * @throws If no complete response arrives within the timeout.
 */
export function sendHttpRequest(url: string, options: HttpRequestOptions): Promise<HttpResponse> {
  return startHttpRequest(url, options).response;
}

/** Like `sendHttpRequest`, for a request that the caller may cancel. */
export function startHttpRequest(
  url: string,
  {
    method = "GET",
    headers = {},
    body,
    ca,
    agent = false,
    family,
    socketPath,
    verifyTls = true,
    timeoutMs,
  }: HttpRequestOptions,
): { response: Promise<HttpResponse>; abort: () => void } {
  const { request } = url.startsWith("https:") ? https : http;
  let end: (error: Error) => void = () => undefined;
  const response = new Promise<HttpResponse>((resolve, reject) => {
    let done = false;
    const finish = (settle: () => void) => {
      if (done) return;
      done = true;
      clearTimeout(timer);
      settle();
    };
    const sent =
      body === undefined
        ? headers
        : { "content-type": "application/json", "content-length": String(Buffer.byteLength(body)), ...headers };
    const connection = {
      agent,
      family,
      rejectUnauthorized: verifyTls,
      ...(ca === undefined ? {} : { ca }),
      ...(socketPath && { socketPath }),
    };
    const req = request(url, { method, headers: sent, ...connection }, (res) => {
      const chunks: Buffer[] = [];
      let size = 0;
      res.on("data", (chunk: Buffer) => {
        size += chunk.length;
        if (size > MAX_BODY_BYTES) end(new Error(`the response exceeds ${MAX_BODY_BYTES} bytes`));
        else chunks.push(chunk);
      });
      res.on("end", () =>
        finish(() =>
          resolve({
            status: res.statusCode ?? 0,
            text: Buffer.concat(chunks).toString("utf8"),
            retryAfter: res.headers["retry-after"],
          }),
        ),
      );
      res.on("error", (error) => end(error));
      res.on("aborted", () => end(new Error("the connection closed during the response")));
    });
    end = (error) => {
      finish(() => reject(error));
      req.destroy();
    };
    const timer = setTimeout(
      () => end(Object.assign(new Error(`no response within ${timeoutMs} ms`), { code: "TIMEOUT" })),
      timeoutMs,
    );
    req.on("error", (error) => end(error));
    req.end(body);
  });
  return { response, abort: () => end(new Error("no longer needed")) };
}

/** Parses JSON without validating it against `T`. Returns undefined if the text is not JSON. */
export function tryParseJson<T = unknown>(text: string): T | undefined {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
