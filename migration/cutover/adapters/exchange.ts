/** Determines the exchange hosts that a worker connects to, and the public address that it connects from. */
import { quoteShellWord } from "../../../contracts/shell";
import { selectMostReportedIpAddress } from "../../../scripts/systems/public-address";
import type { WorkerMachine } from "./machines";

/** The app's default exchange URLs (backend/src/integrations/bingx: client.ts and ws.ts). */
const DEFAULT_BINGX_URLS = {
  BINGX_BASE_URL: "https://open-api.bingx.com",
  BINGX_WS_URL: "wss://open-api-swap.bingx.com/swap-market",
} as const;

/**
 * Returns the distinct host names or addresses of the exchange.
 * @param tuning the worker's settings, which may override the default URLs
 */
export function listExchangeHosts(tuning: Readonly<Record<string, string | undefined>>): string[] {
  return [
    ...new Set(
      Object.entries(DEFAULT_BINGX_URLS).map(([key, defaultUrl]) => new URL(tuning[key] ?? defaultUrl).hostname),
    ),
  ];
}

/**
 * Returns a machine's public IPv4 address, or undefined if no service reports one.
 * @param addressServices URLs of services that return the caller's address
 */
export async function lookUpPublicAddress(
  addressServices: readonly string[],
  run: WorkerMachine["run"],
): Promise<string | undefined> {
  const script = `for url in ${addressServices.map(quoteShellWord).join(" ")}; do curl -4 --silent --fail --max-time 5 "$url"; echo; done`;
  return selectMostReportedIpAddress(await run(script));
}
