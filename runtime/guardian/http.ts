/** One request at a time over node:http, which Bun and Node both have; also over a unix socket. */
import * as http from "node:http";
import * as https from "node:https";

/** The app sends no larger answers: 250 rows are a tenth of it. */
const MAX_BODY_BYTES = 8 * 2 ** 20;

export interface CallOptions {
  /** default GET */
  method?: string;
  headers?: Record<string, string>;
  body?: string;
  /** unix socket; the URL then gives the path only */
  socketPath?: string;
  /** default true */
  verifyTls?: boolean;
  /** for the whole call, the name's look-up included */
  timeoutMs: number;
}

export interface Answer {
  status: number;
  text: string;
  retryAfter?: string;
}

/**
 * @returns with any status
 * @throws when there is no whole answer in time
 */
export function call(
  url: string,
  { method = "GET", headers = {}, body, socketPath, verifyTls = true, timeoutMs }: CallOptions,
): Promise<Answer> {
  const { request } = url.startsWith("https:") ? https : http;
  return new Promise((resolve, reject) => {
    const sent =
      body === undefined
        ? headers
        : { "content-type": "application/json", "content-length": String(Buffer.byteLength(body)), ...headers };
    // No connection is reused: each call looks the name up again, and finds its present address.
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

/** @returns undefined when it is not JSON */
export function parsed<T = ReturnType<typeof JSON.parse>>(text: string): T | undefined {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** @returns for logs and verdicts: code and message, never a body */
export function describe(error: unknown): string {
  const { code, message } = (error ?? {}) as { code?: string; message?: string };
  return [code, message].filter((part, i, parts) => part && parts.indexOf(part) === i).join(": ") || String(error);
}
