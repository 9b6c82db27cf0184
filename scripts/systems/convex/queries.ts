/** Convex queries with plain JSON values. They are read-only, so failures are retried. */
import { z } from "zod";
import pRetry from "p-retry";
import { Duration } from "../../../contracts/units";
import { request, requireJson, UnexpectedResponse, Unreachable } from "../http";
import { callFunction, parseFunctionError } from "./functions";
import { quoteServerText } from "../../command/plain-text";

/** Query timeout. Even the largest query takes only seconds, so one that exceeds this is hung. */
const RESPONSE_TIMEOUT = Duration.seconds(60);
const ATTEMPTS = 3;
/** Delay before a failed query is retried. A restart of Convex takes a few seconds. */
const RETRY_AFTER = Duration.seconds(2);

const responseSchema = z.discriminatedUnion("status", [
  z.object({ status: z.literal("success"), value: z.unknown() }),
  z.object({ status: z.literal("error"), errorMessage: z.string().optional() }),
]);

/** Convex responded that the query function failed or does not exist. */
export class QueryFailed extends Error {
  constructor(
    readonly path: string,
    reason: string,
  ) {
    super(
      `Convex refused ${path}: ` +
        `${quoteServerText(reason)}${/Could not find public function/.test(reason) ? " (the app's functions are not deployed there: a data import does not include them)" : ""}`,
    );
    this.name = "QueryFailed";
  }
}

export interface ConvexQueryClient {
  readonly address: string;
  /** Runs a query, retrying transient failures. @throws QueryFailed, Unreachable or UnexpectedResponse */
  query(path: string, args: object, options?: { readonly adminKey?: string }): Promise<unknown>;
  /**
   * Returns how many milliseconds the Convex server's clock is ahead of this machine's; 0 if the offset is within the
   * uncertainty of the whole-second Date header.
   */
  clockAhead(): Promise<number>;
}

export function createConvexQueryClient(
  address: string,
  signal?: AbortSignal,
  retryAfter = RETRY_AFTER,
): ConvexQueryClient {
  const queryOnce = async (path: string, args: object, adminKey: string | undefined): Promise<unknown> => {
    const response = await callFunction(address, "query", path, args, {
      adminKey,
      responseTimeout: RESPONSE_TIMEOUT,
      signal,
    });
    const read = responseSchema.parse(requireJson(response, `Convex's ${path}`));
    if (read.status === "error") throw new QueryFailed(path, firstLine(parseFunctionError(read.errorMessage)));
    return read.value;
  };
  return {
    address,
    async query(path, args, { adminKey } = {}) {
      return pRetry(() => queryOnce(path, args, adminKey), {
        retries: ATTEMPTS - 1,
        shouldRetry: ({ error }) => isTransient(error),
        minTimeout: retryAfter.milliseconds,
        factor: 1,
        signal,
      });
    },
    async clockAhead() {
      const { status, clockOffset } = await request(`${address}/version`, { signal });
      if (status !== 200) throw new UnexpectedResponse(status, `Convex's /version at ${address}`);
      return clockOffset === undefined || Math.abs(clockOffset.milliseconds) <= clockOffset.uncertainty
        ? 0
        : clockOffset.milliseconds;
    },
  };
}

/** Whether a query's error is transient, so that a retry may succeed. */
function isTransient(error: unknown): boolean {
  return (
    (error instanceof Unreachable && error.reason !== "interrupted") ||
    (error instanceof UnexpectedResponse && (error.status >= 500 || error.status === 429))
  );
}

/** Returns the first line of an error message, dropping the stack trace that follows. */
function firstLine(text: string): string {
  return text.split("\n")[0].slice(0, 300);
}
