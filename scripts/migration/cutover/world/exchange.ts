/** Where a worker connects to, and from which address. */
import { quoted } from "../../../../contracts/shell";
import { mostReportedAddress } from "../../../systems/address-services";
import type { WorkerMachine } from "./machines";

/** The app's own, where nothing else is set (backend/src/integrations/bingx: client.ts and ws.ts). */
const BINGX = {
  BINGX_BASE_URL: "https://open-api.bingx.com",
  BINGX_WS_URL: "wss://open-api-swap.bingx.com/swap-market",
} as const;

/** @param tuning of the worker. @returns host names or addresses, each once */
export function exchangeHosts(tuning: Readonly<Record<string, string | undefined>>): string[] {
  return [...new Set(Object.entries(BINGX).map(([key, own]) => new URL(tuning[key] ?? own).hostname))];
}

/** @param askedAt services that report it. @returns undefined when nobody does */
export async function publicAddress(
  askedAt: readonly string[],
  run: WorkerMachine["run"],
): Promise<string | undefined> {
  const ask = `for url in ${askedAt.map(quoted).join(" ")}; do curl -4 --silent --fail --max-time 5 "$url"; echo; done`;
  return mostReportedAddress(await run(ask));
}
