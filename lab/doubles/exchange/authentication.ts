/** BingX's checks of a signed request: the key, the signature, the sender's address and the timestamp. */
import { createHmac } from "node:crypto";
import type { AccountBehavior, ApiKey } from "./account-switches";
import { errorEnvelope, type ResponseEnvelope } from "./rest";

export const IP_NOT_ALLOWED_ERROR_CODE = 100419;
const DEFAULT_RECV_WINDOW_MS = 5_000;

export interface SignedRequest {
  /** Method and path, such as "GET /openApi/swap/v2/user/positions". */
  readonly route: string;
  readonly params: URLSearchParams;
  readonly apiKey: string | null;
  /** IP address of the sender. */
  readonly source: string;
  readonly agent: string | null;
  /** Time of receipt, in milliseconds of CLOCK_MONOTONIC. */
  readonly at: number;
  /** Aborted when the client gives up. */
  readonly signal: AbortSignal;
}

/** Returns the error for a request that BingX would not let reach the account. */
export function checkAuthentication(
  { params, apiKey, source }: SignedRequest,
  keys: readonly ApiKey[],
  { revoked, allowedAddresses, clockOffsetMs }: AccountBehavior,
  nowMs: number,
): ResponseEnvelope | undefined {
  const known = revoked ? [] : keys.filter((key) => key.apiKey === apiKey);
  if (known.length === 0) return errorEnvelope(100413, "Incorrect apiKey");
  if (!params.get("signature")) return errorEnvelope(100412, "Null signature");
  if (!known.some(({ secretKey }) => isSignedWith(secretKey, params)))
    return errorEnvelope(100001, "Signature verification failed");
  if (allowedAddresses && !allowedAddresses.includes(source))
    return errorEnvelope(IP_NOT_ALLOWED_ERROR_CODE, `your current request IP ${source} does not match IP whitelist`);
  const skewMs = Math.abs(nowMs + clockOffsetMs - Number(params.get("timestamp") ?? Number.NaN));
  return skewMs <= (Number(params.get("recvWindow")) || DEFAULT_RECV_WINDOW_MS)
    ? undefined
    : errorEnvelope(100421, "Null timestamp or timestamp mismatch");
}

/** The signature covers the unencoded parameters, sorted by name. */
function isSignedWith(secretKey: string, params: URLSearchParams): boolean {
  const signed = new URLSearchParams(params);
  signed.delete("signature");
  signed.sort();
  const text = [...signed].map(([name, value]) => `${name}=${value}`).join("&");
  return createHmac("sha256", secretKey).update(text).digest("hex") === params.get("signature");
}
