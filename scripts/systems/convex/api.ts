/** Client for Convex's HTTP API: queries, mutations and admin calls, with timeouts, retries and actionable errors. */
import { convexToJson, jsonToConvex, type Value } from "convex/values";
import { z } from "zod";
import pRetry from "p-retry";
import { Duration } from "../../../contracts/units";
import { request, Unreachable, type HttpResponse } from "../http";
import type { ConvexAdminAccess } from "./access";
import { callFunction, parseFunctionError, type FunctionKind } from "./functions";
import { parseJson } from "../../command/json";
import { quoteServerText } from "../../command/plain-text";

/** Response timeout. Convex takes seconds to read a 5 MB page, or to count a table right after it starts. */
const RESPONSE_TIMEOUT = Duration.minutes(1);
/** Timeout for uploading one snapshot part, long enough for a slow connection. */
const UPLOAD_PART_TIMEOUT = Duration.minutes(10);
/** How long a query is retried. Convex restarts within this time; a longer outage needs an operator. */
const QUERY_RETRY_TIMEOUT = Duration.seconds(30);
const RETRY_INTERVAL = Duration.seconds(1);
/** HTTP status that Convex returns when a function fails. */
const FUNCTION_FAILED_STATUS = 560;
/** Matches Convex's function timeout error. On a busy machine, even a trivial query exceeds the 1 s limit. */
const FUNCTION_TIMEOUT_PATTERN = /^(Function execution|Your request) timed out/m;
const MAX_ERROR_LENGTH = 300;

type ConvexFailureReason = "key-refused" | "no-function" | "function-failed" | "unavailable" | "refused";

/** Convex rejected or failed the request. */
export class ConvexFailure extends Error {
  override readonly name = "ConvexFailure";
  constructor(
    readonly reason: ConvexFailureReason,
    message: string,
    /** The HTTP status, if the failure was an HTTP error. */
    readonly status?: number,
  ) {
    super(message);
  }

  /**
   * Whether a retry may succeed. Convex responds with 500 while its Postgres or object store is down, and with 429 when
   * it throttles.
   */
  get isTransient(): boolean {
    return this.reason === "unavailable" || this.status === 500 || this.status === 429;
  }
}

/** Whether a response was too large to be read into memory. */
export function isResponseTooLarge(error: unknown): boolean {
  return error instanceof Unreachable && error.reason === "too-large";
}

interface ConvexApiOptions {
  readonly signal?: AbortSignal;
  /** How long a query is retried while the backend is unavailable. @default 30 s */
  readonly retryTimeout?: Duration;
  /** Delay between retries. @default 1 s */
  readonly retryEvery?: Duration;
  /** How long to wait for table counts after the backend starts. @default 3 min */
  readonly summariesTimeout?: Duration;
}

const responseSchema = z.object({
  status: z.enum(["success", "error"]),
  value: z.unknown().optional(),
  errorMessage: z.string().optional(),
});
const errorSchema = z.object({ code: z.string(), message: z.string() });

export class ConvexApi {
  constructor(
    readonly access: ConvexAdminAccess,
    protected readonly options: ConvexApiOptions = {},
  ) {}

  /** Posts JSON or an upload part to the admin API. @throws ConvexFailure unless the status is 200 */
  async admin(
    path: string,
    body: Uint8Array<ArrayBuffer> | Readonly<Record<string, unknown>> | undefined,
  ): Promise<unknown> {
    const binary = body instanceof Uint8Array;
    const key = await this.access.adminKey();
    const { status, text } = await request(`${this.access.address}${path}`, {
      method: "POST",
      signal: this.options.signal,
      responseTimeout: UPLOAD_PART_TIMEOUT,
      headers: {
        authorization: `Convex ${key}`,
        "content-type": binary ? "application/octet-stream" : "application/json",
      },
      ...(body === undefined ? {} : { body: binary ? body : JSON.stringify(body) }),
    });
    if (status !== 200) throw this.toFailure(status, text, path.split("?")[0], key);
    return text === "" ? undefined : JSON.parse(text);
  }

  /** Runs a system query with the admin key. It is read-only, so it is retried while the backend is down. */
  system(path: string, args: Readonly<Record<string, Value>>): Promise<Value> {
    return this.invoke("query", path, args, true);
  }

  /**
   * Calls a public function of the app. Only queries are retried: a mutation may have been applied.
   * @throws ConvexFailure "no-function" when the app's functions are not deployed
   */
  call(kind: FunctionKind, path: string, args: Readonly<Record<string, Value>>): Promise<Value> {
    return this.invoke(kind, path, args, false);
  }

  private async invoke(
    kind: FunctionKind,
    path: string,
    args: Readonly<Record<string, Value>>,
    asAdmin: boolean,
  ): Promise<Value> {
    const key = asAdmin ? await this.access.adminKey() : undefined;
    const deadline =
      kind === "query" ? Date.now() + (this.options.retryTimeout ?? QUERY_RETRY_TIMEOUT).milliseconds : 0;
    const { signal } = this.options;
    const callOnce = async (): Promise<Value> => {
      const response = await callFunction(this.access.address, kind, path, [convexToJson(args)], {
        adminKey: key,
        format: "convex_encoded_json",
        signal,
        responseTimeout: RESPONSE_TIMEOUT,
      });
      return this.read(response, path, key);
    };
    const isUnavailable = (error: Error): boolean =>
      (error instanceof ConvexFailure && error.isTransient) ||
      (error instanceof Unreachable && ["refused", "other"].includes(error.reason));
    return this.retry(callOnce, (error) => isUnavailable(error) && Date.now() < deadline);
  }

  private read(response: HttpResponse, path: string, key: string | undefined): Value {
    if (response.status !== 200 && response.status !== FUNCTION_FAILED_STATUS)
      throw this.toFailure(response.status, response.text, path, key);
    const { status, value, errorMessage = "" } = responseSchema.parse(JSON.parse(response.text));
    if (status === "success") return jsonToConvex(value as Parameters<typeof jsonToConvex>[0]);
    if (/could not find (public )?function/i.test(errorMessage))
      throw new ConvexFailure(
        "no-function",
        `Convex of ${this.access.side} has no function ${path}: the app's functions are not deployed there; deploy them (gvfx data move does), then run this again`,
      );
    throw new ConvexFailure(
      FUNCTION_TIMEOUT_PATTERN.test(errorMessage) ? "unavailable" : "function-failed",
      `${path} failed at Convex of ${this.access.side}: ${this.redact(parseFunctionError(errorMessage), key)}`,
    );
  }

  private toFailure(status: number, text: string, what: string, key: string | undefined): ConvexFailure {
    const { side, address } = this.access;
    if (status === 401 || status === 403)
      return new ConvexFailure(
        "key-refused",
        `Convex of ${side} at ${address} refuses the admin key (status ${status}): ` +
          `it belongs to another instance, or was derived from another secret; see which key is used: gvfx data admin-key --side ${side}`,
      );
    // The body may not be Convex's JSON, for example a proxy's error page.
    const error = errorSchema.safeParse(parseJson(text)).data;
    const detail = error ? `${error.code}: ${error.message}` : text;
    return new ConvexFailure(
      status === 503 || status === 502 || status === 504 ? "unavailable" : "refused",
      `Convex of ${side} at ${address} answered with status ${status} to ${what}: ${this.redact(detail, key)}`,
      status,
    );
  }

  private redact(text: string, key: string | undefined): string {
    const redacted = key === undefined ? text : text.replaceAll(key, "<admin key>");
    return quoteServerText(redacted.trim().slice(0, MAX_ERROR_LENGTH)) || "(nothing)";
  }

  /** Repeats a call at a fixed interval, for as long as `isTemporary` accepts its error. */
  protected retry<T>(call: () => Promise<T>, isTemporary: (error: Error) => boolean, retries = Infinity): Promise<T> {
    const { retryEvery = RETRY_INTERVAL, signal } = this.options;
    return pRetry(call, {
      retries,
      shouldRetry: ({ error }) => isTemporary(error),
      minTimeout: retryEvery.milliseconds,
      factor: 1,
      signal,
    });
  }
}
