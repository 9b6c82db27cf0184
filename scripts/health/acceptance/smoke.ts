/**
 * Checks that a side (legacy or Nomad) works, from its responses and the rows that it has written. The app returns 200
 * with zeros when its data store fails, so the checks also require recent rows, followed by new ones.
 */
import { z } from "zod";
import { SERVED_BY_HEADER } from "../../../constructs/gateway/haproxy";
import { TABLE_NAME_BY_FEED, isUnstreamedPair, type Feed } from "../../../contracts/markets";
import { FRONTEND_PROXY_PREFIX } from "../../../contracts/http";
import { Duration } from "../../../contracts/units";
import { parseJsonBody, type HttpResponse } from "../../systems/http";
import type { MarketDataReader } from "../../data/backfill/market-data";
import { failedOutcome, inconclusiveOutcome, passedOutcome, type CheckOutcome } from "../../command/outcome";
import type { WorkerState } from "../../worker/sources";
import type { CutoverSide } from "../../systems/sides";
import { formatDuration } from "../../command/format";
import type { ExchangeFault } from "../../../runtime/shared/exchange-faults";
import { findExchangeFault } from "../../data/backfill/worker-report";
import { markInconclusiveOnExchangeFault } from "./exchange-faults";
import { formatTruncatedList, type AcceptanceCheck } from "./result";
import { sendAppRequest } from "../../systems/app/request";

/**
 * Response timeout, equal to the gateway's timeout for ordinary API calls. It is long because reads go to Convex, which
 * may be busy.
 */
const RESPONSE_TIMEOUT = Duration.seconds(15);

/**
 * Time allowed for a new worker to write rows for the market data feeds that it polls. Its first poll starts a minute
 * after the previous worker's last poll, and takes 85 s at 300 ms per request. The remaining time allows for a second
 * poll, in case the first skips the trades feed.
 */
export const POLLED_MARKET_DATA_WAIT_TIMEOUT = Duration.minutes(5);

/** Number of times that the smoke check queries the market data while waiting for a new row. */
const NEW_ROW_READS = 5;

export interface SmokeOptions {
  readonly side: CutoverSide;
  /** Base URLs of the API. Each is checked. */
  readonly apis: readonly string[];
  /** Base addresses of the frontend. */
  readonly frontends: readonly string[];
  /** Base addresses of the RL service. */
  readonly rlServices: readonly string[];
  /** The app's API_TOKEN; undefined if the app has none and accepts every call. */
  readonly token: string | undefined;
  /** Pairs that the worker ingests. */
  readonly pairs: readonly string[];
  readonly data: MarketDataReader;
  /**
   * For each market data feed, the longest time allowed without a new row while the worker runs (the environment's
   * `coverage.maxSilence`).
   */
  readonly maxSilence: Readonly<Record<Feed, Duration>>;
  /** Candle interval to query: the shortest that is ingested. */
  readonly interval: string;
  /** Time within which a new market data row must arrive. */
  readonly apart: Duration;
  /** Returns whether a worker is known to be running, which decides whether missing rows are a failure. */
  readonly workerRuns: () => Promise<boolean>;
  /**
   * Describes the running workers if there are two, or if one runs on the legacy host although it is not allowed to.
   * Omitted if this cannot be determined.
   */
  readonly twoWorkers?: () => Promise<string | undefined>;
  /**
   * Returns the public IP address from which the running worker sends orders. Omitted if the environment allows any
   * egress address, or if the address cannot be determined.
   */
  readonly publicAddress?: () => Promise<WorkerState["publicAddress"]>;
  /** Returns the exchange-side faults that keep Nomad's worker from receiving market data. */
  readonly exchangeFaults?: () => Promise<readonly ExchangeFault[]>;
  readonly wait: (time: Duration, signal: AbortSignal) => Promise<void>;
  readonly commands: { readonly why: string; readonly lease: string; readonly log: string };
}

const gapSummarySchema = z.object({
  open: z.number().int(),
  healing: z.number().int(),
  last_detected_at: z.string().nullable(),
  last_seen_at: z.string().nullable(),
  oldest_open_at: z.string().nullable(),
});
const RESPONSE_SCHEMAS = {
  health: z.object({ status: z.literal("ok") }),
  gaps: z.object({
    generated_at: z.iso.datetime({ offset: true }),
    totals: gapSummarySchema,
    by_pair: z.array(gapSummarySchema.extend({ pair: z.string() })),
    by_source: z.array(gapSummarySchema.extend({ source_type: z.string() })),
    open_events: z.array(z.object({ id: z.string(), pair: z.string(), status: z.string() })),
  }),
  alerts: z.array(
    z.object({
      id: z.string(),
      category: z.string(),
      severity: z.enum(["low", "medium", "high"]),
      metric: z.string(),
      status: z.enum(["open", "acknowledged", "resolved"]),
      triggered_at: z.string(),
    }),
  ),
  agents: z.array(z.object({ id: z.string(), name: z.string(), status: z.string() })).min(1),
  riskLimits: z.array(z.object({ id: z.string() })),
} as const;

/** API paths that require the bearer token, according to the app's contract. */
const PROTECTED_PATHS = ["/ops/alerts", "/ops/gaps/health", "/bingx/market-data/pairs"] as const;
/** Feeds that receive new rows continuously. Excludes funding, which arrives every four or eight hours. */
export const CONTINUOUS_MARKET_DATA_FEEDS = (Object.keys(TABLE_NAME_BY_FEED) as Feed[]).filter(
  (feed) => feed !== "funding",
);

export function smokeChecks(options: SmokeOptions): AcceptanceCheck[] {
  const { apis, frontends, rlServices, token, side } = options;
  const query = (url: string, given: string | undefined, signal: AbortSignal) => requestSide(side, url, given, signal);
  const each =
    (urls: readonly string[], judge: (url: string, signal: AbortSignal) => Promise<CheckOutcome>) =>
    async (signal: AbortSignal): Promise<CheckOutcome> =>
      combineUrlOutcomes(
        await Promise.all(
          urls.map(
            async (url) => [url, await failIfUnreachable(() => judge(url, signal), url, options, signal)] as const,
          ),
        ),
      );
  const read = (path: string, shape: z.ZodType, found: (body: unknown) => string) =>
    each(apis, async (url, signal) =>
      checkResponseSchema(await query(`${url}${path}`, token, signal), path, shape, found),
    );
  return [
    ...(options.twoWorkers ? [singleWorkerCheck(options.twoWorkers, options)] : []),
    ...(options.publicAddress ? [publicAddressCheck(options.publicAddress, options)] : []),
    { id: "api-health", title: "GET /health", run: read("/health", RESPONSE_SCHEMAS.health, () => "ok") },
    {
      id: "api-gaps",
      title: "GET /ops/gaps/health",
      run: read(
        "/ops/gaps/health",
        RESPONSE_SCHEMAS.gaps,
        (body) =>
          `${(body as z.output<typeof RESPONSE_SCHEMAS.gaps>).totals.open} gaps are open; an empty database has none either`,
      ),
    },
    {
      id: "api-alerts",
      title: "GET /ops/alerts",
      run: read("/ops/alerts", RESPONSE_SCHEMAS.alerts, rowCountFormatter("alert")),
    },
    // The following checks use API routes that fail when the app's data store is down, unlike the routes above, which
    // still return 200. The store matters because no trading agent can run without it.
    {
      id: "api-agents",
      title: "GET /agents",
      run: read("/agents", RESPONSE_SCHEMAS.agents, rowCountFormatter("agent")),
    },
    {
      id: "api-risk-limits",
      title: "GET /risk-limits",
      run: read("/risk-limits", RESPONSE_SCHEMAS.riskLimits, rowCountFormatter("set of limits", "sets of limits")),
    },
    ...(token === undefined
      ? []
      : [
          {
            id: "api-token",
            title: "the API refuses a request without a token",
            run: each(apis, async (url, signal) =>
              checkAllUnauthorized(
                await Promise.all(
                  PROTECTED_PATHS.map(
                    async (path) => [path, (await query(`${url}${path}`, undefined, signal)).status] as const,
                  ),
                ),
              ),
            ),
          },
        ]),
    {
      id: "rl-health",
      title: "the RL service is healthy",
      run: each(rlServices, async (url, signal) =>
        checkResponseSchema(
          await query(`${url}/health`, undefined, signal),
          "the RL service's /health",
          RESPONSE_SCHEMAS.health,
          () => "ok",
        ),
      ),
    },
    {
      id: "frontend",
      title: `${side}'s frontend shows a page`,
      run: each(frontends, async (url, signal) => checkHtmlPage(await query(`${url}/`, undefined, signal))),
    },
    {
      id: "frontend-api",
      title: "the frontend reaches the API",
      run: each(frontends, async (url, signal) =>
        checkResponseSchema(
          await query(`${url}${FRONTEND_PROXY_PREFIX}/ops/alerts`, undefined, signal),
          `${FRONTEND_PROXY_PREFIX}/ops/alerts`,
          RESPONSE_SCHEMAS.alerts,
          rowCountFormatter("alert"),
        ),
      ),
    },
    {
      id: "fresh",
      title: "every pair has recent rows in every live feed",
      run: (signal) => checkFeedsAreFresh(options, signal),
    },
    {
      id: "alive",
      title: `new rows arrive within ${options.apart.toString()}`,
      run: (signal) => checkNewRowsArrive(options, signal),
    },
  ];
}

function singleWorkerCheck(query: () => Promise<string | undefined>, { commands }: SmokeOptions): AcceptanceCheck {
  return {
    id: "one-worker",
    title: "no two workers run",
    async run() {
      const found = await query().catch((error: Error) => error);
      if (found instanceof Error)
        return inconclusiveOutcome(found.message, `see which workers are running: ${commands.lease}`);
      return found === undefined
        ? passedOutcome("at most one")
        : failedOutcome(`TWO WORKERS: ${found}`, `immediately run: ${commands.lease}`);
    },
  };
}

function publicAddressCheck(
  query: NonNullable<SmokeOptions["publicAddress"]>,
  { commands }: SmokeOptions,
): AcceptanceCheck {
  const see = `check the worker's state: ${commands.lease}`;
  return {
    id: "public-address",
    title: "the worker's address is on the exchange's allowlist",
    async run() {
      const found = await query().catch((error: Error) => error);
      if (found instanceof Error) return inconclusiveOutcome(found.message, see);
      if (!found?.address)
        return inconclusiveOutcome(
          found ? "the worker does not report its public IP address" : "the worker has no allocation on Nomad",
          see,
        );
      return found.expected
        ? passedOutcome(found.address)
        : failedOutcome(
            `orders come from ${found.address}, which is not in egress.addresses, so the exchange refuses them`,
            see,
          );
    },
  };
}

const rowCountFormatter =
  (one: string, many = `${one}s`) =>
  (rows: unknown): string => {
    const { length } = rows as unknown[];
    return `${length} ${length === 1 ? one : many}`;
  };

/**
 * Sends a read request to the app on `side`. For Nomad, a request header overrides the gateway's routing, and a
 * response header must confirm that Nomad answered. The legacy host is requested directly.
 */
async function requestSide(
  side: CutoverSide,
  url: string,
  token: string | undefined,
  signal: AbortSignal,
): Promise<HttpResponse> {
  const answer = await sendAppRequest(url, { side, token, signal, responseTimeout: RESPONSE_TIMEOUT });
  const answeredBy = answer.headers[SERVED_BY_HEADER];
  if (side === "nomad" && answeredBy !== side)
    throw new Error(
      `the response (status ${answer.status}) came from ${answeredBy ?? "the gateway itself"}, not from ${side}`,
    );
  return answer;
}

/** Runs a check of one URL, and reports a thrown error as a failure unless the check was interrupted. */
async function failIfUnreachable(
  judge: () => Promise<CheckOutcome>,
  url: string,
  { commands }: SmokeOptions,
  signal: AbortSignal,
): Promise<CheckOutcome> {
  try {
    return await judge();
  } catch (error) {
    signal.throwIfAborted();
    return failedOutcome(`${url}: ${(error as Error).message}`, `see why: ${commands.why}`);
  }
}

function combineUrlOutcomes(outcomes: readonly (readonly [string, CheckOutcome])[]): CheckOutcome {
  const bad = outcomes.filter(([, { verdict }]) => verdict !== "pass");
  if (outcomes.length === 0) return inconclusiveOutcome("the environment has no address for this service", "add one");
  if (bad.length === 0)
    return passedOutcome(
      `${outcomes[0][1].detail} (at ${outcomes.length} address${outcomes.length === 1 ? "" : "es"})`,
    );
  const [, worst] = bad.find(([, { verdict }]) => verdict === "fail") ?? bad[0];
  return {
    ...worst,
    detail: bad.map(([url, { detail }]) => (detail.includes(url) ? detail : `${url}: ${detail}`)).join("; "),
  };
}

function checkResponseSchema(
  answer: HttpResponse,
  path: string,
  shape: z.ZodType,
  found: (body: unknown) => string,
): CheckOutcome {
  if (answer.status !== 200)
    return failedOutcome(
      `${path} answered ${answer.status}`,
      answer.status === 401 ? "export the API_TOKEN that the app is deployed with" : "see the log of the API",
    );
  let body: unknown;
  try {
    body = parseJsonBody(answer, path);
  } catch (error) {
    return failedOutcome((error as Error).message, "check what is listening there: it is not the app");
  }
  const read = shape.safeParse(body);
  if (read.success) return passedOutcome(found(read.data));
  const [issue] = read.error.issues;
  return failedOutcome(
    `${path} answered 200 in an unexpected format: ${issue.path.join(".") || "the body"}: ${issue.message}`,
    "compare the app's version with contracts/: the API's clients would take status 200 for success",
  );
}

function checkAllUnauthorized(answers: readonly (readonly [string, number])[]): CheckOutcome {
  const open = answers.filter(([, status]) => status !== 401);
  return open.length === 0
    ? passedOutcome("401")
    : failedOutcome(
        `${open.map(([path, status]) => `${path} answered ${status}`).join(", ")} without a token: anyone who reaches the gateway could trade`,
        "deploy the API with API_TOKEN (secret app/api-token)",
      );
}

function checkHtmlPage({ status, headers, text }: HttpResponse): CheckOutcome {
  if (status !== 200) return failedOutcome(`the page answered ${status}`, "see the log of the frontend");
  return /text\/html/.test(headers["content-type"] ?? "") && /<html/i.test(text)
    ? passedOutcome("a page")
    : failedOutcome(
        "the frontend answered 200, but not with an HTML page",
        "check what is listening there: it is not the app",
      );
}

/**
 * Returns the time of the newest row in a pair's feed, or undefined if there is none within the feed's `maxSilence`.
 */
async function newestRowTime(
  { data, maxSilence, interval }: Pick<SmokeOptions, "data" | "maxSilence" | "interval">,
  pair: string,
  feed: Feed,
  now: number,
): Promise<number | undefined> {
  const from = now - maxRowAgeMs(maxSilence, feed);
  if (feed === "candles") return (await data.openTimes(pair, interval, from)).at(-1);
  return (await data.times(feed, pair, from)).at(-1);
}

/** Returns the time of each feed's newest row, in one query if possible: each Postgres query opens an SSH session. */
export async function readNewestRowTimePerFeed(
  options: Pick<SmokeOptions, "data" | "maxSilence" | "interval">,
  pair: string,
  feeds: readonly Feed[],
): Promise<(number | undefined)[]> {
  const { data, maxSilence, interval } = options;
  const windows = feeds.map((feed) => ({ feed, maxAgeMs: maxRowAgeMs(maxSilence, feed) }));
  const times = await data.newestTimes?.(pair, interval, windows);
  if (times) return times;
  const now = await data.now();
  return Promise.all(feeds.map((feed) => newestRowTime(options, pair, feed, now)));
}

/** Returns the age up to which a feed's newest market data row counts as fresh. */
function maxRowAgeMs(maxSilence: SmokeOptions["maxSilence"], feed: Feed): number {
  // A candle is written while it is open but carries its opening time, so look back one more minute.
  return maxSilence[feed].milliseconds + (feed === "candles" ? Duration.minutes(1).milliseconds : 0);
}

const workerLogHint = ({ commands }: SmokeOptions): string =>
  `the worker's log: ${commands.log}; other problems: ${commands.why}`;

async function checkFeedsAreFresh(options: SmokeOptions, signal: AbortSignal): Promise<CheckOutcome> {
  const now = await options.data.now();
  const stale: { pair: string; text: string }[] = [];
  const pairs = options.pairs.filter((pair) => !isUnstreamedPair(pair));
  for (const pair of pairs) {
    for (const feed of CONTINUOUS_MARKET_DATA_FEEDS) {
      signal.throwIfAborted();
      if ((await newestRowTime(options, pair, feed, now)) === undefined)
        stale.push({ pair, text: `${pair} ${feed} (older than ${options.maxSilence[feed].toString()}, or none)` });
    }
  }
  const all = pairs.length * CONTINUOUS_MARKET_DATA_FEEDS.length;
  if (all === 0) return inconclusiveOutcome("the exchange streams none of the ingested pairs", "add a pair to markets");
  if (stale.length === 0) return passedOutcome(`${all} of ${all} pairs and feeds`);
  const failure = failedOutcome(
    `${stale.length} of ${all} pairs and feeds are stale: ${formatTruncatedList(stale.map(({ text }) => text))}`,
    (await options.workerRuns()) ? workerLogHint(options) : `see why no worker runs: ${options.commands.lease}`,
  );
  return markInconclusiveOnExchangeFault(
    failure,
    (await options.exchangeFaults?.()) ?? [],
    stale.map(({ pair }) => pair),
  );
}

async function checkNewRowsArrive(options: SmokeOptions, signal: AbortSignal): Promise<CheckOutcome> {
  const streamed = options.pairs.filter((one) => !isUnstreamedPair(one));
  const faults = (await options.exchangeFaults?.()) ?? [];
  const pair = streamed.find((one) => !findExchangeFault(faults, one)) ?? streamed[0] ?? options.pairs[0];
  // Watch the order book and ticker, which are streamed. A polled feed, such as trades, gets new rows only every minute
  // or two.
  const readNewestRow = async (): Promise<number> =>
    Math.max(...(await readNewestRowTimePerFeed(options, pair, ["orderbook", "ticker"])).map((time) => time ?? 0));
  const before = await readNewestRow();
  let after = before;
  for (let read = 0; read < NEW_ROW_READS && after <= before; read++) {
    await options.wait(Duration.ms(Math.ceil(options.apart.milliseconds / NEW_ROW_READS)), signal);
    after = await readNewestRow();
  }
  if (after > before) return passedOutcome(`${pair} has rows that are ${formatDuration(after - before)} newer`);
  return (await options.workerRuns())
    ? markInconclusiveOnExchangeFault(
        failedOutcome(
          `${pair}: no new row of order book or ticker within ${options.apart.toString()}, although a worker runs`,
          workerLogHint(options),
        ),
        (await options.exchangeFaults?.()) ?? [],
        [pair],
      )
    : inconclusiveOutcome(
        `${pair}: no new row within ${options.apart.toString()}, and no worker runs that would write one`,
        `see who holds the lease: ${options.commands.lease}`,
      );
}
