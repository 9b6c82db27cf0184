/** Validates and converts a secret value that the operator supplies, before it is stored. */
import { ProblemError } from "../../../contracts/problem";
import { quoteEnvFileValue } from "../../../contracts/escaping";
import { TRADINGVIEW_COOKIES } from "../../../contracts/tradingview";
import { convertCookiesFileToJson } from "./cookies";

/** Maximum size of a quoted secret value. Nomad limits an env file's line, including the key, to 64 KiB. */
const MAX_QUOTED_BYTES = 65_000;

/** Returns the value to store for a secret. @throws ProblemError if jobs could not start with that value */
export function prepareSecretValue(field: string, value: string): string {
  if (field === TRADINGVIEW_COOKIES) return convertCookiesFileToJson(value);
  const reason = value.includes("\0")
    ? "contains a NUL byte"
    : Buffer.byteLength(quoteEnvFileValue(value)) > MAX_QUOTED_BYTES && `is longer than ${MAX_QUOTED_BYTES} bytes`;
  if (!reason) return value;
  throw new ProblemError(
    "secret-not-deliverable",
    { field },
    `${field} ${reason}, so no task could receive it as an environment variable; nothing was written.\n` +
      "Fix: check that you gave the right file. Encode a binary value as base64",
  );
}
