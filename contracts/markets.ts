/** The market catalog: pairs by section and the feeds that each pair is ingested on. */

export const MARKET_SECTIONS = ["gold", "crypto"] as const;
export type MarketSection = (typeof MARKET_SECTIONS)[number];

/** Trading pairs of the app's gold and crypto sections, in display and ingestion order. */
export interface MarketCatalog {
  readonly gold: readonly string[];
  readonly crypto: readonly string[];
}

export const DEFAULT_CATALOG: MarketCatalog = {
  gold: ["Gold-USDT", "XAUTUSDT", "PAXGUSDT"],
  crypto: ["ALGO-USDT", "BTC-USDT", "ETH-USDT", "SOL-USDT", "XRP-USDT", "BNB-USDT"],
};

/** The platform's complete definition of a market data feed. */
export interface FeedDefinition {
  /** Convex table that stores the feed. */
  readonly table: string;
  /** Field that holds a row's timestamp. */
  readonly time: string;
  /** Whether the app can list the feed's rows by pair and time. If false, the app has no query that lists them. */
  readonly listed: boolean;
  /**
   * Whether the exchange serves the feed's history, so that it can be backfilled. If false, only live data is
   * available.
   */
  readonly past: boolean;
  /**
   * Default for the longest allowed time between two rows of the feed. For a feed that cannot be backfilled, it must be
   * shorter than every environment's `coverage.live`, the period in which live data is checked for gaps.
   */
  readonly silence: string;
}

const CAPTURED = { time: "captured_at", listed: true, past: false, silence: "2m" } as const;

/** Definitions of the market data feeds, by feed name. */
export const FEED_DEFINITIONS = {
  candles: { table: "bingx_candles", time: "open_time", listed: true, past: true, silence: "5m" },
  orderbook: { table: "bingx_orderbook_snapshots", ...CAPTURED, listed: false },
  trades: { table: "bingx_trades", time: "executed_at", listed: false, past: false, silence: "5m" },
  funding: { table: "bingx_funding_rates", time: "funding_time", listed: true, past: true, silence: "8h30m" },
  open_interest: { table: "bingx_open_interest", ...CAPTURED, silence: "5m" },
  mark_index: { table: "bingx_mark_index_prices", ...CAPTURED },
  ticker: { table: "bingx_tickers", ...CAPTURED },
} as const satisfies Readonly<Record<string, FeedDefinition>>;
export type Feed = keyof typeof FEED_DEFINITIONS;
export const FEED_NAMES = Object.keys(FEED_DEFINITIONS) as readonly Feed[];

/** Maps each feed to its Convex table. */
export const TABLE_NAME_BY_FEED = Object.fromEntries(
  FEED_NAMES.map((feed) => [feed, FEED_DEFINITIONS[feed].table]),
) as {
  readonly [Name in Feed]: (typeof FEED_DEFINITIONS)[Name]["table"];
};

/**
 * Trading pairs that the exchange's market data stream does not recognize, even for the app's own worker. They may have
 * no data at all, which does not count as a gap.
 */
const UNSTREAMED_PAIRS = ["Gold-USDT"];
/** Returns whether a pair is allowed to have no market data, because the exchange does not stream it. */
export const isUnstreamedPair = (pair: string): boolean =>
  UNSTREAMED_PAIRS.some((name) => normalizePair(name) === normalizePair(pair));

/** Normalizes a pair for comparison. The exchange ignores case and dashes. */
function normalizePair(pair: string): string {
  return pair.replace(/-/g, "").toUpperCase();
}

/** The app's aliases for gold (backend/src/config/market_catalog.ts in the app). */
const GOLD_ALIASES = ["GOLD", "GOLDUSDT"];

/** Returns the exchange's spelling of a pair. The app stores its rows under exactly this name. */
export function toExchangePairName(pair: string): string {
  return normalizePair(pair) === "GOLDUSDT" ? "Gold-USDT" : pair.toUpperCase();
}

/** Returns the entry of `pairs` that the app's API uses for a requested pair, for example XAUTUSDT for Gold-USDT. */
export function resolvePair(pairs: readonly string[], pair: string): string | undefined {
  const wanted = GOLD_ALIASES.includes(normalizePair(pair)) ? "XAUTUSDT" : normalizePair(pair);
  return pairs.find((one) => normalizePair(one) === wanted);
}

/** Returns whether the app would resolve `pair` to an entry of `pairs`. */
export function hasPair(pairs: readonly string[], pair: string): boolean {
  return resolvePair(pairs, pair) !== undefined;
}

/** Returns all trading pairs of the market catalog: those of the gold section, then those of the crypto section. */
export function allPairs(catalog: MarketCatalog): string[] {
  return [...catalog.gold, ...catalog.crypto];
}

/** Returns the entries of `pairs` that are an alias of another entry. */
export function findAliasPairs(pairs: readonly string[]): string[] {
  // Reversed, so that the first spelling of a pair wins, as in resolvePair.
  const entries = new Map(pairs.map((pair) => [normalizePair(pair), pair] as const).reverse());
  const gold = entries.get("XAUTUSDT");
  return pairs.filter((pair) => {
    const key = normalizePair(pair);
    return ((GOLD_ALIASES.includes(key) ? gold : entries.get(key)) ?? pair) !== pair;
  });
}

/**
 * Returns the pairs that the app ingests: `bingxOverride` if it is set, or else the catalog's pairs without aliases.
 */
export function ingestedPairs(markets: MarketCatalog & { readonly bingxOverride?: readonly string[] }): string[] {
  if (markets.bingxOverride) return [...markets.bingxOverride];
  const pairs = allPairs(markets);
  const aliases = new Set(findAliasPairs(pairs));
  return pairs.filter((pair) => !aliases.has(pair));
}

/** Returns an error message for each pair that is listed twice, within one section or across both. */
export function findDuplicatePairErrors(catalog: MarketCatalog): string[] {
  const errors: string[] = [];
  const seen = new Map<string, { pair: string; section: MarketSection }>();
  for (const section of MARKET_SECTIONS) {
    for (const pair of catalog[section]) {
      const before = seen.get(normalizePair(pair));
      if (before && before.section === section)
        errors.push(`${section} lists ${pair} twice (as ${before.pair}); keep one of them`);
      else if (before)
        errors.push(
          `${pair} is in ${section} and, as ${before.pair}, in ${before.section}; a pair belongs to one section`,
        );
      else seen.set(normalizePair(pair), { pair, section });
    }
  }
  return errors;
}

/**
 * Returns the environment variables that pass a market catalog to the app.
 * @param override the pairs to ingest from BingX (BINGX_MARKET_DATA_PAIRS); by default, the catalog's without aliases
 */
export function marketCatalogToEnvVars(catalog: MarketCatalog, override?: readonly string[]): Record<string, string> {
  return {
    MARKET_GOLD_PAIRS: catalog.gold.join(","),
    MARKET_CRYPTO_PAIRS: catalog.crypto.join(","),
    BINGX_MARKET_DATA_PAIRS: (override ?? ingestedPairs(catalog)).join(","),
  };
}

/** Returns the catalog as the build arguments that Next.js inlines into the frontend. */
export function catalogBuildArguments(catalog: MarketCatalog): Record<string, string> {
  return {
    NEXT_PUBLIC_MARKET_GOLD_PAIRS: catalog.gold.join(","),
    NEXT_PUBLIC_MARKET_CRYPTO_PAIRS: catalog.crypto.join(","),
  };
}
