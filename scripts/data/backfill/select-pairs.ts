/** Resolves the `--pairs` and `--gold` options to trading pairs. */
import { allPairs } from "../../../contracts/markets";
import type { Environment } from "../../../environments/schema";
import { parseList } from "../../command/options";

/** Normalizes a pair's name for comparison, ignoring case and dashes. */
const normalizePair = (pair: string): string => pair.replace(/-/g, "").toUpperCase();

/**
 * Returns the trading pairs given with `--pairs` (by default `markets.crypto`), plus the gold pairs if `--gold` is set.
 * The result has no duplicates, and spells each pair as the environment's `markets` does.
 * @throws Error that lists every pair that is not in `markets`
 */
export function selectPairs(
  markets: Environment["markets"],
  { pairs, gold }: { readonly pairs?: string; readonly gold: boolean },
): string[] {
  const catalog = allPairs(markets);
  const named = pairs === undefined ? undefined : parseList(pairs);
  if (named?.length === 0)
    throw new Error(`--pairs names no pair; write for example --pairs ${markets.crypto.slice(0, 2).join(",")}`);
  const unknown = named?.filter((pair) => !catalog.some((known) => normalizePair(known) === normalizePair(pair))) ?? [];
  if (unknown.length > 0)
    throw new Error(
      `${unknown.join(", ")} ${unknown.length === 1 ? "is" : "are"} not in the market catalog, ` +
        `so nothing ingests ${unknown.length === 1 ? "it" : "them"}; choose from ${catalog.join(", ")} (set by markets in the environment file)`,
    );
  const chosen = named
    ? named.map((pair) => catalog.find((known) => normalizePair(known) === normalizePair(pair))!)
    : markets.crypto;
  return [...new Set([...chosen, ...(gold ? markets.gold : [])])];
}
