/** Finds settings that are valid, but probably not what the operator wants. */
import { findAliasPairs, ingestedPairs, resolvePair } from "../contracts/markets";
import { TRADINGVIEW_COOKIES } from "../contracts/tradingview";
import type { Environment } from "./schema";

export interface EnvironmentWarning {
  readonly what: string;
  readonly fix: string;
}

export function listEnvironmentWarnings({
  markets,
  tuning,
}: Pick<Environment, "markets" | "tuning">): EnvironmentWarning[] {
  const pairs = ingestedPairs(markets);
  return [
    ...findAliasPairs(pairs).map((alias) => ({
      what: `markets.bingxOverride ingests one symbol as both ${alias} and ${resolvePair(pairs, alias)}. The app truncates the candles of ${alias}, and its datasets prefer them`,
      fix: `remove ${alias} from markets.bingxOverride; it still charts`,
    })),
    ...(["api", "worker"] as const)
      .filter((section) => tuning[section].TRADINGVIEW_COOKIES_PATH)
      .map((section) => ({
        what: `tuning.${section}.TRADINGVIEW_COOKIES_PATH is ignored: the cookies come from the secret ${TRADINGVIEW_COOKIES}`,
        fix: `replace it with TRADINGVIEW_USE_BROWSER: "true", and run gvfx secrets put ${TRADINGVIEW_COOKIES} --file FILE`,
      })),
  ];
}
