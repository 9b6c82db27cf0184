/** A minimal HTTP client on node:http, which both Bun and Node provide. */
import * as http from "node:http";
import * as https from "node:https";

/** Response size limit. Consul's responses are a few hundred bytes, and metrics a few hundred kilobytes. */
const MAX_BODY_BYTES = 4 * 2 ** 20;

export interface HttpResponse {
  status: number;
  text: string;
}

interface RequestOptions {
  method?: string;
  headers?: Record<string, string>;
  body?: string;
  ca?: string;
  /** Connection pool to use. By default the request opens a new connection. */
  agent?: http.Agent | false;
  family?: 4;
  /** Time limit for the entire request, including the connection. */
  timeoutMs: number;
}

/**
 * Sends an HTTP request. `response` rejects unless a complete response arrives in time; `abort` cancels the request.
 */
export function sendRequest(
  url: string,
  { method = "GET", headers = {}, body, ca, agent = false, family, timeoutMs }: RequestOptions,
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
    const req = request(url, { method, headers: sent, agent, family, ...(ca === undefined ? {} : { ca }) }, (res) => {
      const chunks: Buffer[] = [];
      let size = 0;
      res.on("data", (chunk: Buffer) => {
        size += chunk.length;
        if (size > MAX_BODY_BYTES) end(new Error(`the response exceeds ${MAX_BODY_BYTES} bytes`));
        else chunks.push(chunk);
      });
      res.on("end", () =>
        finish(() => resolve({ status: res.statusCode ?? 0, text: Buffer.concat(chunks).toString("utf8") })),
      );
      res.on("error", (error) => end(error));
      res.on("aborted", () => end(new Error("the connection closed during the response")));
    });
    end = (error) => {
      finish(() => reject(error));
      req.destroy();
    };
    const timer = setTimeout(
      () => end(Object.assign(new Error(`no answer within ${timeoutMs} ms`), { code: "TIMEOUT" })),
      timeoutMs,
    );
    req.on("error", (error) => end(error));
    req.end(body);
  });
  return { response, abort: () => end(new Error("no longer needed")) };
}

/** Parses JSON without validating its shape. Returns undefined if the text is not JSON. */
export function tryParseJson<T>(text: string): T | undefined {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
