/** Variables of the app's own environment that a move reads and changes on the legacy host. */
import { STORE_SWITCHES, type StoreSwitch } from "../../../contracts/app-store";
import type { LegacyHost } from "./types";

export const CONVEX_KEY = "CONVEX_URL";
export const TIMESCALE_KEY = "TIMESCALE_URL";
/** With it the app keeps agents, and can trade. */
export const RL_OPS_KEY = STORE_SWITCHES.trading;
/** With any of them part of the app's data is in the Postgres of TIMESCALE_URL. */
export const TIMESCALE_SWITCHES: readonly StoreSwitch[] = Object.values(STORE_SWITCHES);

/** The values that the legacy processes get for the given keys: the first env file that sets a key wins. */
export async function effectiveValues(
  host: LegacyHost,
  { envFiles }: { readonly envFiles: readonly string[] },
  keys: readonly string[],
): Promise<Readonly<Record<string, string>>> {
  const values = await Promise.all(envFiles.map((path) => host.envValues(path, keys)));
  return Object.assign({}, ...values.reverse()) as Record<string, string>;
}
