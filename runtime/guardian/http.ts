/** A minimal HTTP client for TCP and Unix sockets. Uses node:http, which both Bun and Node provide. */
import * as http from "node:http";
import * as https from "node:https";

/** Response size limit. The app's responses are smaller: a page of 250 rows is a tenth of this. */
const MAX_BODY_BYTES = 8 * 2 ** 20;

export interface HttpRequestOptions {
  /** @default "GET" */
  method?: string;
  headers?: Record<string, string>;
  body?: string;
  /** Unix socket to connect to. If set, the URL supplies only the path. */
  socketPath?: string;
  /** @default true */
  verifyTls?: boolean;
  /** Timeout for the entire request, including the DNS lookup. */
  timeoutMs: number;
}

export interface HttpResponse {
  status: number;
  text: string;
  retryAfter?: string;
}

/**
 * Sends an HTTP request, and returns the response regardless of its status.
 * @throws If no complete response arrives within the timeout.
 */
export function sendHttpRequest(
  url: string,
  { method = "GET", headers = {}, body, socketPath, verifyTls = true, timeoutMs }: HttpRequestOptions,
): Promise<HttpResponse> {
  const { request } = url.startsWith("https:") ? https : http;
  return new Promise((resolve, reject) => {
    const sent =
      body === undefined
        ? headers
        : { "content-type": "application/json", "content-length": String(Buffer.byteLength(body)), ...headers };
    // Connections are not reused, so that each request resolves the host name to its current address.
    const req = request(
      url,
      { method, headers: sent, agent: false, rejectUnauthorized: verifyTls, ...(socketPath ? { socketPath } : {}) },
      (res) => {
        const chunks: Buffer[] = [];
        let size = 0;
        res.on("data", (chunk: Buffer) => {
          size += chunk.length;
          if (size > MAX_BODY_BYTES) req.destroy(new Error(`response exceeds ${MAX_BODY_BYTES} bytes`));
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
        res.on("error", (error) => finish(() => reject(error)));
      },
    );
    const timer = setTimeout(() => {
      finish(() => reject(Object.assign(new Error(`no response within ${timeoutMs} ms`), { code: "TIMEOUT" })));
      req.destroy();
    }, timeoutMs);
    let done = false;
    const finish = (settle: () => void) => {
      if (done) return;
      done = true;
      clearTimeout(timer);
      settle();
    };
    req.on("error", (error) => finish(() => reject(error)));
    req.end(body);
  });
}

/** Parses JSON without validating it against `T`. Returns undefined if the text is not JSON. */
export function tryParseJson<T = unknown>(text: string): T | undefined {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** Returns an error's code and message for logs and verdicts. Never includes a response body. */
export function describeError(error: unknown): string {
  const { code, message } = (error ?? {}) as { code?: string; message?: string };
  return [code, message].filter((part, i, parts) => part && parts.indexOf(part) === i).join(": ") || String(error);
}
