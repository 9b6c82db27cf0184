/** The market catalog: pairs by section and the feeds that each pair is ingested on. */

export const SECTIONS = ["gold", "crypto"] as const;
export type Section = (typeof SECTIONS)[number];

/** Pairs in the order in which they are shown and ingested. */
export interface MarketCatalog {
  readonly gold: readonly string[];
  readonly crypto: readonly string[];
}

export const DEFAULT_CATALOG: MarketCatalog = {
  gold: ["Gold-USDT", "XAUTUSDT", "PAXGUSDT"],
  crypto: ["ALGO-USDT", "BTC-USDT", "ETH-USDT", "SOL-USDT", "XRP-USDT", "BNB-USDT"],
};

/** A feed of market data; a record here is all that the platform knows of it. */
export interface FeedRecord {
  /** Convex table that it is written to. */
  readonly table: string;
  /** Field that tells when a row is of. */
  readonly time: string;
  /** The app lists its rows by pair and time. Of the others it lists none. */
  readonly listed: boolean;
  /** The exchange keeps its past, which a backfill brings; of the others it has the present alone. */
  readonly past: boolean;
  /** Longest time without a row, where an environment says nothing else. Of the present alone: shorter than any environment's `coverage.live`. */
  readonly silence: string;
}

const CAPTURED = { time: "captured_at", listed: true, past: false, silence: "2m" } as const;

export const FEED_RECORDS = {
  candles: { table: "bingx_candles", time: "open_time", listed: true, past: true, silence: "5m" },
  orderbook: { table: "bingx_orderbook_snapshots", ...CAPTURED, listed: false },
  trades: { table: "bingx_trades", time: "executed_at", listed: false, past: false, silence: "5m" },
  funding: { table: "bingx_funding_rates", time: "funding_time", listed: true, past: true, silence: "8h30m" },
  open_interest: { table: "bingx_open_interest", ...CAPTURED, silence: "5m" },
  mark_index: { table: "bingx_mark_index_prices", ...CAPTURED },
  ticker: { table: "bingx_tickers", ...CAPTURED },
} as const satisfies Readonly<Record<string, FeedRecord>>;
export type Feed = keyof typeof FEED_RECORDS;
export const FEED_NAMES = Object.keys(FEED_RECORDS) as readonly Feed[];

/** Table of each feed. */
export const FEEDS = Object.fromEntries(FEED_NAMES.map((feed) => [feed, FEED_RECORDS[feed].table])) as {
  readonly [Name in Feed]: (typeof FEED_RECORDS)[Name]["table"];
};

/**
 * The exchange's stream has no such name, as the app's own worker finds: of these pairs there may be nothing, and that is no
 * silence.
 */
const NOT_STREAMED = ["Gold-USDT"];
export const mayBeEmpty = (pair: string): boolean => NOT_STREAMED.some((name) => canonical(name) === canonical(pair));

/** A pair as the exchange compares them: case and dashes do not make another market. */
function canonical(pair: string): string {
  return pair.replace(/-/g, "").toUpperCase();
}

/** The app's own names for gold (its backend/src/config/market_catalog.ts). */
const GOLD = ["GOLD", "GOLDUSDT"];

/** A pair as the exchange spells it: the app writes its rows under this very name. */
export function spelled(pair: string): string {
  return canonical(pair) === "GOLDUSDT" ? "Gold-USDT" : pair.toUpperCase();
}

/** The entry of `pairs` that the app's API uses for a requested pair: XAUTUSDT for Gold-USDT. */
export function resolvePair(pairs: readonly string[], pair: string): string | undefined {
  const wanted = GOLD.includes(canonical(pair)) ? "XAUTUSDT" : canonical(pair);
  return pairs.find((one) => canonical(one) === wanted);
}

/** Whether the app finds a pair among others. */
export function hasPair(pairs: readonly string[], pair: string): boolean {
  return resolvePair(pairs, pair) !== undefined;
}

/** All pairs of the catalog, gold first. */
export function allPairs(catalog: MarketCatalog): string[] {
  return [...catalog.gold, ...catalog.crypto];
}

/** What is wrong with a catalog: one sentence for each duplicate or overlap, none when it is sound. */
export function catalogErrors(catalog: MarketCatalog): string[] {
  const errors: string[] = [];
  const seen = new Map<string, { pair: string; section: Section }>();
  for (const section of SECTIONS) {
    for (const pair of catalog[section]) {
      const before = seen.get(canonical(pair));
      if (before && before.section === section)
        errors.push(`${section} lists ${pair} twice (as ${before.pair}); keep one of them`);
      else if (before)
        errors.push(
          `${pair} is in ${section} and, as ${before.pair}, in ${before.section}; a pair belongs to one section`,
        );
      else seen.set(canonical(pair), { pair, section });
    }
  }
  return errors;
}

/** The catalog as the app's environment keys. `override` replaces the union for BINGX_MARKET_DATA_PAIRS. */
export function catalogEnv(catalog: MarketCatalog, override?: readonly string[]): Record<string, string> {
  return {
    MARKET_GOLD_PAIRS: catalog.gold.join(","),
    MARKET_CRYPTO_PAIRS: catalog.crypto.join(","),
    BINGX_MARKET_DATA_PAIRS: (override ?? allPairs(catalog)).join(","),
  };
}

/** The catalog as the keys that Next.js inlines when the frontend is built. */
export function catalogBuildArguments(catalog: MarketCatalog): Record<string, string> {
  return {
    NEXT_PUBLIC_MARKET_GOLD_PAIRS: catalog.gold.join(","),
    NEXT_PUBLIC_MARKET_CRYPTO_PAIRS: catalog.crypto.join(","),
  };
}
