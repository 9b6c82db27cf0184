/**
 * Checks that the app's Gold and Crypto sections are open or closed as the `sections` Consul key says, offer the pairs
 * of the market catalog, and load their candles.
 */
import { z } from "zod";
import {
  hasPair,
  ingestedPairs,
  MARKET_SECTIONS,
  type MarketCatalog,
  type MarketSection,
} from "../../../contracts/markets";
import { FRONTEND_PROXY_PREFIX } from "../../../contracts/http";
import { Duration } from "../../../contracts/units";
import { parseJsonBody, type HttpResponse } from "../../systems/http";
import { failedOutcome, inconclusiveOutcome, passedOutcome, type CheckOutcome } from "../../command/outcome";
import { checkFrontendTradingPairs, findPageScriptUrls } from "./page-catalog";
import type { AcceptanceCheck } from "./result";
import { sendAppRequest } from "../../systems/app/request";

export type ExpectedGoldAndCryptoPageState = "open" | "closed";

const RESPONSE_TIMEOUT = Duration.seconds(15);

export interface GoldAndCryptoCheckOptions {
  readonly expected: ExpectedGoldAndCryptoPageState;
  /** Base URLs of the frontend, one per gateway. Each is checked. */
  readonly frontends: readonly string[];
  /** Base URLs of the API, one per gateway. */
  readonly apis: readonly string[];
  readonly token: string | undefined;
  readonly catalog: MarketCatalog;
  /** Trading pairs that the worker ingests. @default the market catalog's pairs, without aliases */
  readonly ingested?: readonly string[];
  /** Candle interval to load. @default "1m", the charts' initial interval */
  readonly interval?: string;
}

/** Matches the gateway's response for a closed section (constructs/gateway/haproxy.ts). */
const SECTION_CLOSED_PATTERN = /not open yet/;

const pairsSchema = z.object({ data: z.array(z.object({ pair: z.string(), section: z.enum(MARKET_SECTIONS) })) });

const candlesSchema = z.object({ data: z.array(z.object({ open_time: z.string(), close: z.coerce.number() })) });

export function createGoldAndCryptoPageChecks(options: GoldAndCryptoCheckOptions): AcceptanceCheck[] {
  const { expected, frontends, apis, token, catalog, ingested = ingestedPairs(catalog) } = options;
  return MARKET_SECTIONS.flatMap((section): AcceptanceCheck[] => [
    {
      id: `${section}-route`,
      title: `/${section} is ${expected}`,
      run: (signal) =>
        checkEveryUrl(frontends, signal, async (url) =>
          checkSectionRoute(`${url}/${section}`, section, options, signal),
        ),
    },
    {
      id: `${section}-pairs`,
      title: `the API lists the pairs of ${section}`,
      run: (signal) =>
        checkEveryUrl(apis, signal, async (url) =>
          checkPairList(
            await requestNomadSide(`${url}/bingx/market-data/pairs?section=${section}`, token, signal),
            section,
            ingested.filter((pair) => catalog[section].includes(pair)),
          ),
        ),
    },
    // Check candles only for a Gold or Crypto section that is open. Both stay closed until the data is migrated. A
    // section without an ingested pair has no candles to check.
    ...(expected === "open" && catalog[section].some((pair) => hasPair(ingested, pair))
      ? [candlesCheck(section, options)]
      : []),
  ]);
}

/**
 * Builds the check that every pair's candles load by the same route that the charts use: through the frontend's proxy,
 * without a token.
 */
function candlesCheck(
  section: MarketSection,
  { frontends, catalog, ingested, interval = "1m" }: GoldAndCryptoCheckOptions,
): AcceptanceCheck {
  const load = async (
    url: string,
    pair: string,
    signal: AbortSignal,
  ): Promise<{ pair: string; fault?: string; empty?: boolean }> => {
    const query = new URLSearchParams({ pair, interval, limit: "1" });
    const answer = await requestNomadSide(
      `${url}${FRONTEND_PROXY_PREFIX}/bingx/market-data/candles?${query}`,
      undefined,
      signal,
    );
    if (answer.status !== 200) return { pair, fault: `answered ${answer.status}` };
    const candles = candlesSchema.safeParse(parseJsonBody(answer, `the candles of ${pair}`));
    if (!candles.success) return { pair, fault: "answered in an unknown format" };
    if (candles.data.data.length > 0) return { pair };
    return ingested && !hasPair(ingested, pair) ? { pair, empty: true } : { pair, fault: `has no ${interval} candle` };
  };
  return {
    id: `${section}-candles`,
    title: `candles load for every pair of ${section}`,
    run: (signal) =>
      checkEveryUrl(frontends, signal, async (url) => {
        const loaded = await Promise.all(catalog[section].map((pair) => load(url, pair, signal)));
        const faults = loaded.flatMap(({ pair, fault }) => (fault ? [`${pair} ${fault}`] : []));
        if (faults.length > 0)
          return failedOutcome(
            faults.join(", "),
            "for missing candles: gvfx data backfill --gold; otherwise see the log of the API",
          );
        const empty = loaded.filter((it) => it.empty).map(({ pair }) => pair);
        return passedOutcome(
          `${loaded.length - empty.length} pairs${empty.length > 0 ? `; not ingested: ${empty.join(", ")}` : ""}`,
        );
      }),
  };
}

/** Sends a request to the app on Nomad, even while the gateway routes normal traffic to the legacy host. */
const requestNomadSide = (url: string, token: string | undefined, signal: AbortSignal): Promise<HttpResponse> =>
  sendAppRequest(url, { side: "nomad", token, signal, responseTimeout: RESPONSE_TIMEOUT });

async function checkEveryUrl(
  urls: readonly string[],
  signal: AbortSignal,
  judge: (url: string) => Promise<CheckOutcome>,
): Promise<CheckOutcome> {
  if (urls.length === 0) return inconclusiveOutcome("the environment has no address for this service", "add one");
  const outcomes = await Promise.all(
    urls.map(async (url): Promise<CheckOutcome> => {
      try {
        const outcome = await judge(url);
        return outcome.verdict === "pass" ? outcome : { ...outcome, detail: `${url}: ${outcome.detail}` };
      } catch (error) {
        signal.throwIfAborted();
        return failedOutcome(`${url}: ${(error as Error).message}`, "check the job gvfx-gateway on that node");
      }
    }),
  );
  const bad = outcomes.filter(({ verdict }) => verdict !== "pass");
  return bad.length === 0
    ? outcomes[0]
    : {
        ...(bad.find(({ verdict }) => verdict === "fail") ?? bad[0]),
        detail: bad.map(({ detail }) => detail).join("; "),
      };
}

async function checkSectionRoute(
  url: string,
  section: MarketSection,
  { expected, catalog }: GoldAndCryptoCheckOptions,
  signal: AbortSignal,
): Promise<CheckOutcome> {
  const { status, headers, text } = await requestNomadSide(url, undefined, signal);
  if (expected === "closed") {
    // An app without this page also returns 404, so check that the 404 is the gateway's "section closed" response.
    if (status === 404 && !SECTION_CLOSED_PATTERN.test(text))
      return failedOutcome(
        `/${section} answered 404 from the app, not the gateway: the app has no such page`,
        "see the frontend's image",
      );
    return status === 404
      ? passedOutcome("404 from the gateway")
      : failedOutcome(
          `/${section} answered ${status} although the gateway should block this section`,
          "check the sections key in Consul, and whether the gateway has read it",
        );
  }
  if (status === 404 && SECTION_CLOSED_PATTERN.test(text))
    return failedOutcome(
      `/${section} should be open, but the gateway blocks it`,
      "the sections are closed until the cutover opens them. If it has, see the job gvfx-gateway",
    );
  if (status !== 200 || !/text\/html/.test(headers["content-type"] ?? ""))
    return failedOutcome(
      `/${section} answered ${status}; expected 200 with an HTML page`,
      "see the log of the frontend",
    );
  const sources = findPageScriptUrls(text, url);
  const scripts = await Promise.all(sources.map((source) => requestNomadSide(source, undefined, signal)));
  const broken = scripts.findIndex((script) => script.status !== 200);
  if (broken >= 0)
    return failedOutcome(
      `/${section} cannot render: its script ${new URL(sources[broken]).pathname} answered ${scripts[broken].status}`,
      "check that all replicas of the frontend run the same image: gvfx why gvfx-frontend",
    );
  return checkFrontendTradingPairs(
    text,
    scripts.map((script) => script.text),
    section,
    catalog[section],
  );
}

function checkPairList(answer: HttpResponse, section: MarketSection, wanted: readonly string[]): CheckOutcome {
  if (answer.status !== 200)
    return failedOutcome(
      `the API's list of trading pairs for ${section} returned status ${answer.status}`,
      "see the log of the API",
    );
  const read = pairsSchema.safeParse(parseJsonBody(answer, "the list of pairs"));
  if (!read.success)
    return failedOutcome(
      `the API's list of trading pairs for ${section} has an unexpected format`,
      "compare the app's version with contracts/",
    );
  const found = read.data.data.filter((row) => row.section === section).map(({ pair }) => pair);
  const missing = wanted.filter((pair) => !found.includes(pair));
  const surplus = [
    ...found.filter((pair) => !wanted.includes(pair)),
    ...read.data.data.filter((row) => row.section !== section).map(({ pair, section: of }) => `${pair} of ${of}`),
  ];
  const wrong = [
    ...(missing.length > 0 ? [`missing: ${missing.join(", ")}`] : []),
    ...(surplus.length > 0 ? [`not in the catalog: ${surplus.join(", ")}`] : []),
  ];
  if (wrong.length === 0 && found.join() !== wanted.join()) wrong.push(`in a different order: ${found.join(", ")}`);
  return wrong.length === 0
    ? passedOutcome(`${wanted.length} pairs, in order`)
    : failedOutcome(
        `the API's list of trading pairs for ${section} is wrong: ${wrong.join("; ")}`,
        "deploy the app stack, so that the API reads this environment's market catalog",
      );
}
