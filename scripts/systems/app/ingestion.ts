/**
 * Client for the app's endpoint that ingests market data from the exchange. The app responds only when ingestion has
 * finished, and continues if the caller disconnects, so a missing response leaves the outcome unknown.
 *
 * Uses `POST /ingestion/bingx/backfill`, which ingests all feeds and reports what it wrote. The alternative,
 * `/bingx/market-data/backfill`, is unsuitable: it counts as a scheduled run, skips feeds that ran within the worker's
 * interval, and always returns 202.
 */
import { z } from "zod";
import { BACKFILL_PATH, LONGEST_REQUEST_DURATION } from "../../../contracts/http";
import { ProblemError } from "../../../contracts/problem";
import { Duration } from "../../../contracts/units";
import { Unreachable, type HttpResponse } from "../http";
import { parseJson } from "../../command/json";
import { quoteServerText } from "../../command/plain-text";
import type { CutoverSide } from "../sides";
import { sendAppRequest } from "./request";

/**
 * Timeout of an ingestion request. It exceeds the gateway's timeout (LONGEST_REQUEST_DURATION), so that the gateway's error
 * response is received.
 */
const RESPONSE_TIMEOUT = LONGEST_REQUEST_DURATION.plus(Duration.seconds(30));
/** Connection failures that occur before the request is sent. */
const FAILURES_BEFORE_SEND = ["refused", "unrouted", "name", "untrusted", "not-tls", "client-certificate"];

export interface IngestRequest {
  readonly pair: string;
  readonly intervals: readonly string[];
  /** Maximum number of batches, going back in time. A batch is 500 candles per interval, or 1,000 funding rates. */
  readonly maxBatches: number;
}

export type IngestResult =
  /**
   * Ingestion finished. `pair` is the name that the app stored it under; `rows` counts rows written, including
   * rewritten ones.
   */
  | { readonly outcome: "ingested"; readonly pair: string; readonly rows: number }
  /** Nothing was done, because another ingestion holds the app's lock. */
  | { readonly outcome: "skipped" }
  /** Nothing was done, because the app rejected the request. */
  | { readonly outcome: "refused"; readonly status: number; readonly reason: string }
  /** The outcome is unknown: ingestion may be running, finished or never started. */
  | { readonly outcome: "lost"; readonly reason: string };

export interface IngestionClient {
  /** The API's address, for messages. */
  readonly address: string;
  /** Ingests market data for one pair. @throws Error when the request could not be sent, so nothing was ingested */
  ingest(call: IngestRequest, signal?: AbortSignal): Promise<IngestResult>;
}

const summarySchema = z.array(z.looseObject({ pair: z.string() }));

/**
 * Creates a client for the app's ingestion endpoint.
 * @param token the app's API_TOKEN; an app without one accepts every request
 * @param side the deployment (legacy or Nomad) that a gateway at `address` should route to.
 * @default the one that currently serves user traffic
 */
export function createIngestionClient(address: string, token: string | undefined, side?: CutoverSide): IngestionClient {
  return {
    address,
    async ingest({ pair, intervals, maxBatches }, signal) {
      const body = { pairs: [pair], intervals, max_batches: maxBatches };
      const headers = { "x-actor": "gvfx" };
      try {
        return parseResult(
          await sendAppRequest(`${address}${BACKFILL_PATH}`, {
            token,
            side,
            headers,
            body,
            responseTimeout: RESPONSE_TIMEOUT,
            signal,
          }),
        );
      } catch (error) {
        if (!(error instanceof Unreachable)) throw error;
        if (FAILURES_BEFORE_SEND.includes(error.reason))
          throw new ProblemError(
            "api-unreached",
            { address },
            `the app's API at ${address} is unreachable, so nothing was ingested: ${error.message}`,
          );
        return { outcome: "lost", reason: error.message };
      }
    },
  };
}

function parseResult({ status, text }: HttpResponse): IngestResult {
  if (status === 202 || status === 200) {
    const summaries = summarySchema.safeParse(parseJson(text));
    if (!summaries.success) return { outcome: "lost", reason: `it answered ${status} without a summary` };
    const [summary] = summaries.data;
    if (!summary) return { outcome: "skipped" };
    const rows = Object.entries(summary).reduce(
      (sum, [name, value]) => sum + (name.endsWith("Inserted") && typeof value === "number" ? value : 0),
      0,
    );
    return { outcome: "ingested", pair: summary.pair, rows };
  }
  const reason = quoteServerText(parseReason(text));
  // Do not treat 408 and 429 as a refusal by the app: they may come from a proxy that has already forwarded the
  // request.
  if (status >= 400 && status < 500 && status !== 408 && status !== 429) return { outcome: "refused", status, reason };
  return { outcome: "lost", reason: `it answered ${status}${reason ? `: ${reason}` : ""}` };
}

function parseReason(text: string): string {
  const body = z
    .looseObject({ error: z.string(), details: z.array(z.unknown()).optional() })
    .safeParse(parseJson(text));
  return (
    body.success
      ? [
          body.data.error,
          ...(body.data.details ?? []).map((detail) => (typeof detail === "string" ? detail : JSON.stringify(detail))),
        ].join("; ")
      : text.trim().split("\n")[0]
  ).slice(0, 300);
}
