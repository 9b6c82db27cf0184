/** Classifies the BingX exchange's error responses, for runtime/app-preload, health checks and `gvfx release`. */
import type { MarketDataReport } from "../../contracts/market-data-report";
import type { ExchangeRejectionReason } from "../../contracts/positions";
import { tryParseJson } from "./http";

export type ExchangeFault = NonNullable<MarketDataReport["exchangeFaults"]>[number];

export interface ExchangeRefusal extends Pick<ExchangeFault, "kind" | "message"> {
  /**
   * Set if the error's cause, such as an invalid API key or a wrong clock, would also make the exchange reject orders.
   */
  readonly rejected?: ExchangeRejectionReason;
  /** The end of a ban, in epoch milliseconds. */
  readonly until?: number;
}

/** BingX's error codes and HTTP statuses, by kind of error. Omits the codes that only an order request can return. */
const CODES: Readonly<Record<Exclude<ExchangeRefusal["kind"], "unknown">, readonly number[]>> = {
  // The symbol is paused, not yet launched, offline, nonexistent, suspended, or outside its trading hours.
  symbol: [109415, 109417, 109418, 109425, 101415, 110280, 101413, 104424],
  // The client is blocked for too many requests, for too many errors, or by the exchange's risk control.
  ban: [418, 429, 100410, 109429, 109403],
  // The exchange is busy, has an internal or network error, or is running a settlement.
  outage: [408, 80012, 100500, 100503, 109500, 109701, 110500, 101214, 101219],
  // The request has a wrong path, method or parameter, or lacks a signature.
  request: [400, 404, 80014, 100400, 100404, 100412, 109400],
};
/**
 * BingX's error codes for a wrong signature, a missing permission, an unknown API key, an IP address that is not on the
 * allowlist, and a wrong clock.
 */
const REJECTIONS: Readonly<Record<number, ExchangeRejectionReason | undefined>> = {
  401: "key",
  100001: "key",
  100004: "key",
  100413: "key",
  100419: "address",
  100421: "clock",
};
/**
 * Assumed duration of a ban, by error code, if BingX's message states no end time. BingX counts a client's errors over
 * a 15-minute window.
 */
const BAN_MINUTES: Readonly<Record<number, number | undefined>> = { 418: 5, 109403: 5, 109429: 15 };
const [MIN_BAN_MS, MAX_BAN_MS] = [60_000, 86_400_000];

/** Classifies a response of the exchange. Returns undefined if it is a success. */
export function classifyExchangeResponse(status: number, text: string, now: number): ExchangeRefusal | undefined {
  const body = tryParseJson<{ code?: unknown; msg?: unknown } | null>(text);
  if (body?.code === 0) return undefined;
  const [code, detail] = [Number(body?.code) || status, String(body?.msg ?? "")];
  const end = /\b(?:after|until)\b\D{0,10}(\d{13})\b/.exec(detail)?.[1];
  const listed = Object.entries(CODES).find(([, codes]) => codes.includes(code))?.[0] as
    ExchangeRefusal["kind"] | undefined;
  if (listed === "ban" || CODES.ban.includes(status) || (!listed && end)) {
    const lengthMs = end ? Number(end) + 1_000 - now : 60_000 * (BAN_MINUTES[code] ?? BAN_MINUTES[status] ?? 0);
    const until = now + Math.min(Math.max(lengthMs, MIN_BAN_MS), MAX_BAN_MS);
    const message = `the exchange has banned this address with ${code}, until ${new Date(until).toISOString()}`;
    return { kind: "ban", message, until };
  }
  const message = `the exchange answered ${code === status ? "status " : ""}${code} ${detail}`.trim();
  // BingX also reports a wrong time as an invalid parameter.
  const rejected = REJECTIONS[code] ?? (/timestamp/i.test(detail) ? "clock" : REJECTIONS[status]);
  if (rejected) return { kind: "request", message, rejected };
  // A 2xx response without BingX's JSON envelope is a maintenance page.
  const isOutage = status >= 500 || (code === status && status < 300);
  return { kind: listed ?? (isOutage ? "outage" : "unknown"), message };
}
