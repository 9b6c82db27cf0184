/** Maps the app's pairs to the exchange's symbols, like the app's backend/src/config/market_catalog.ts. */
import { allPairs, DEFAULT_CATALOG } from "../../../contracts/markets";

const normalizePairName = (value: string): string =>
  value
    .trim()
    .toUpperCase()
    .replace(/[^A-Z0-9]/g, "");

/** Returns the exchange's symbol for a pair. "Gold" is traded as XAUT. */
export function exchangeSymbol(pair: string): string {
  const name = normalizePairName(pair);
  if (name === "GOLDUSDT" || name === "GOLD" || name === "XAUTUSDT") return "XAUT-USDT";
  if (name === "PAXGUSDT") return "PAXG-USDT";
  const upper = pair.trim().toUpperCase();
  if (upper.includes("-")) return upper;
  return upper.endsWith("USDT") && upper.length > 4 ? `${upper.slice(0, -4)}-USDT` : upper;
}

/**
 * Returns the pairs configured in the environment.
 * @default the catalog's nine pairs. The app's default is the catalog without Gold-USDT.
 */
export function readPairsFromEnv(env: Readonly<Record<string, string | undefined>>): string[] {
  const listed = (key: string): string[] =>
    (env[key] ?? "")
      .split(",")
      .map((pair) => pair.trim())
      .filter(Boolean);
  const explicit = listed("BINGX_MARKET_DATA_PAIRS");
  if (explicit.length > 0) return explicit;
  const sections = [...listed("MARKET_GOLD_PAIRS"), ...listed("MARKET_CRYPTO_PAIRS")];
  return sections.length > 0 ? sections : allPairs(DEFAULT_CATALOG);
}

/** Finds the entry of `pairs` that `text` refers to, ignoring case and dashes. Gold-USDT is an alias of XAUTUSDT. */
export function findPair(text: string, pairs: readonly string[]): string | undefined {
  const wanted = ["GOLD", "GOLDUSDT"].includes(normalizePairName(text)) ? "XAUTUSDT" : normalizePairName(text);
  return (
    pairs.find((pair) => normalizePairName(pair) === wanted) ??
    pairs.find((pair) => exchangeSymbol(pair) === exchangeSymbol(text))
  );
}

/** Returns the pairs under which rows are stored, omitting aliases. */
export const omitAliasPairs = (pairs: readonly string[]): string[] =>
  pairs.filter((pair) => findPair(pair, pairs) === pair);

/** Groups pairs by exchange symbol. A symbol has two pairs if the app trades one contract under two names. */
export function groupPairsBySymbol(pairs: readonly string[]): Map<string, string[]> {
  const bySymbol = new Map<string, string[]>();
  for (const pair of pairs) bySymbol.set(exchangeSymbol(pair), [...(bySymbol.get(exchangeSymbol(pair)) ?? []), pair]);
  return bySymbol;
}
