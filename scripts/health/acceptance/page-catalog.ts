/**
 * Reads the market catalog (the trading pairs) from the frontend's scripts, because the pages render in the browser and
 * their HTML contains no pair names.
 */
import type { MarketCatalog, MarketSection } from "../../../contracts/markets";
import { failedOutcome, inconclusiveOutcome, passedOutcome, type CheckOutcome } from "../../command/outcome";

const REBUILD_FRONTEND_FIX = "the frontend's image has another catalog: build it with this environment's pairs";

/** Matches a function call whose first argument is a comma-separated list of trading pairs. */
const PAIR_LIST_CALL = /([\w$]+)\(\s*["'`]([A-Za-z0-9,-]*USD[A-Za-z0-9,-]*)["'`]\s*,/g;

/** Returns the URLs of a page's same-origin scripts, except `nomodule` ones. */
export function findPageScriptUrls(html: string, pageUrl: string): string[] {
  const urls = [...html.matchAll(/<script\b[^>]*\ssrc="([^"]+)"[^>]*>/gi)]
    .filter(([tag]) => !/\snomodule/i.test(tag))
    .map(([, source]) => new URL(source.replaceAll("&amp;", "&"), pageUrl))
    .filter(({ origin }) => origin === new URL(pageUrl).origin);
  return [...new Set(urls.map(({ href }) => href))];
}

/**
 * Extracts market catalogs from a script bundle. Next.js inlines the two NEXT_PUBLIC_MARKET_* lists, which the app
 * passes to one function: gold first, then crypto. Finding single pair names would prove nothing, since every build
 * also contains the app's default pairs.
 */
function findCatalogs(script: string): MarketCatalog[] {
  const calls = [...script.matchAll(PAIR_LIST_CALL)].map(([, callee, list]) => ({ callee, pairs: list.split(",") }));
  return calls
    .slice(1)
    .flatMap(({ callee, pairs }, index) =>
      callee === calls[index].callee ? [{ gold: calls[index].pairs, crypto: pairs }] : [],
    );
}

/** Checks that a frontend page offers exactly the trading pairs of its section (Gold or Crypto), in order. */
export function checkFrontendTradingPairs(
  html: string,
  scripts: readonly string[],
  section: MarketSection,
  wanted: readonly string[],
): CheckOutcome {
  const offered = scripts.flatMap(findCatalogs).map((catalog) => catalog[section].join(", "));
  const expected = wanted.join(", ");
  if (offered.includes(expected)) return passedOutcome(`a page with ${expected}`);
  if (offered.length > 0)
    return failedOutcome(
      `/${section} offers ${offered[0]}, but the market catalog has ${expected}`,
      REBUILD_FRONTEND_FIX,
    );
  if (scripts.some((script) => script.includes(`NEXT_PUBLIC_MARKET_${section.toUpperCase()}_PAIRS`)))
    return failedOutcome(
      `/${section} was built without the market catalog, and offers the app's default pairs`,
      REBUILD_FRONTEND_FIX,
    );

  // A server-rendered page has the pair names in its HTML.
  const missing = wanted.filter((pair) => !html.includes(pair));
  if (missing.length === 0) return passedOutcome(`a page with ${expected}`);
  if (scripts.length === 0)
    return failedOutcome(`/${section} does not list the trading pairs ${missing.join(", ")}`, REBUILD_FRONTEND_FIX);
  return inconclusiveOutcome(
    `no list of trading pairs was found in /${section} or its ${scripts.length} scripts`,
    "open the page; if it works, the app reads its pairs in a new way: adapt scripts/health/acceptance/page-catalog.ts",
  );
}
