/** The secret values that the rotation test supplies. A quick test checks that `gvfx secrets` accepts them. */
import { TRADINGVIEW_COOKIES } from "../../../contracts/tradingview";

/** Returns a new value for each field: digits, which suit a setting of any type, and JSON for the cookies. */
export function createSecretValues(fields: readonly string[]): Record<string, string> {
  const create = (field: string, value: string) =>
    field === TRADINGVIEW_COOKIES ? JSON.stringify([{ name: "sessionid", value, url: "http://127.0.0.1/" }]) : value;
  return Object.fromEntries(fields.map((field, n) => [field, create(field, String(Date.now() + n))]));
}

export const formatDotenv = (values: Readonly<Record<string, string>>): string =>
  Object.entries(values)
    .map(([field, value]) => `${field}='${value}'\n`)
    .join("");
