/** Routes for pairs, candles and backfills. */
import { DEFAULT_CATALOG } from "../../../../../contracts/markets";
import { ingestMarketData, type PairIngestionSummary } from "../../ingest";
import { findPair, exchangeSymbol } from "../../pairs";
import { insertRow } from "../../store";
import {
  readPositiveIntParam,
  invalidRequestError,
  readObjectBody,
  HttpError,
  type RouteRequest,
  type RouteHandler,
  type RouteReply,
  type RouteTable,
} from "../router";

function catalogSection(pair: string): "gold" | "crypto" {
  return DEFAULT_CATALOG.gold.some((gold) => exchangeSymbol(gold) === exchangeSymbol(pair)) ? "gold" : "crypto";
}

const listPairs: RouteHandler = ({ api, query }) => {
  const requested = query.get("section");
  const data = api.settings.pairs.map((pair) => ({
    pair,
    bingxSymbol: exchangeSymbol(pair),
    section: catalogSection(pair),
  }));
  return { body: { data: requested ? data.filter((entry) => entry.section === requested) : data } };
};

const listCandles: RouteHandler = async ({ api, query }) => {
  const requested = query.get("pair") ?? api.settings.pairs[0];
  const pair = findPair(requested, api.settings.pairs);
  if (!pair) throw new HttpError(400, { error: `Unsupported pair ${requested}` });
  const bounds = Object.fromEntries(
    ["start", "end"].flatMap((name) => (query.get(name) ? [[name, query.get(name)]] : [])),
  );
  return {
    body: {
      data: await api.store.query("bingx_candles:listByRange", {
        pair,
        interval: query.get("interval") ?? "1m",
        ...bounds,
        limit: readPositiveIntParam(query, "limit", 500, 5_000),
      }),
    },
  };
};

/** Returns the caller's name, from the same headers that the app reads. */
const readCallerName = ({ headers }: RouteRequest): string =>
  headers.get("x-actor") ?? headers.get("x-user") ?? headers.get("x-ops-actor") ?? "system";

/** Inserts an audit event, as the app does for every mutation. */
export async function recordAuditEvent(
  call: RouteRequest,
  action: string,
  resource_type: string,
  metadata: object,
  resource_id: string | null = null,
): Promise<void> {
  await insertRow(call.api.store, "ops_audit_events", {
    actor: readCallerName(call),
    action,
    resource_type,
    resource_id,
    metadata,
  });
}

function parseStringList(value: unknown, name: string): string[] | undefined {
  if (value === undefined) return undefined;
  if (!Array.isArray(value) || !value.every((entry) => typeof entry === "string" && entry !== ""))
    throw invalidRequestError(`${name} must be a list of texts`);
  return value as string[];
}

/**
 * Ingests market data for the pairs and intervals in the request body.
 * @param batchesKey name of the body field that holds the number of candle batches to fetch
 */
async function runIngestion(
  call: RouteRequest,
  action: string,
  batchesKey: "maxBatches" | "max_batches",
  defaultBatches: number,
): Promise<PairIngestionSummary[]> {
  const { settings, store, bingx, instance, now } = call.api;
  const body = await readObjectBody(call);
  const batches = body[batchesKey];
  if (batches !== undefined && !(Number.isInteger(batches) && Number(batches) > 0))
    throw invalidRequestError(`${batchesKey} must be a whole number above 0`);
  const requested = parseStringList(body.pairs, "pairs") ?? settings.pairs;
  const chosen = requested.map((pair) => {
    const known = findPair(pair, settings.pairs);
    if (!known) throw invalidRequestError(`pairs has ${pair}, which is not ingested`);
    return known;
  });
  const intervals = parseStringList(body.intervals, "intervals") ?? settings.intervals;
  const summaries = await ingestMarketData(
    store,
    bingx,
    {
      pairs: chosen,
      intervals,
      backfill: action.endsWith("backfill"),
      batches: Number(batches ?? defaultBatches),
      runTimeoutMinutes: settings.runTimeoutMinutes,
      instance,
      // As in the app, only the routes below /ingestion and /ops say that a request started the ingest.
      trigger: action.startsWith("ingestion.") ? "manual" : "schedule",
    },
    now,
  );
  await recordAuditEvent(call, action, "bingx", body);
  return summaries;
}

const respondAccepted =
  (handler: (call: RouteRequest) => Promise<PairIngestionSummary[]>): RouteHandler =>
  async (call): Promise<RouteReply> => {
    await handler(call);
    return { status: 202, body: { status: "accepted" } };
  };
const respondWithSummaries =
  (handler: (call: RouteRequest) => Promise<PairIngestionSummary[]>): RouteHandler =>
  async (call): Promise<RouteReply> => ({ status: 202, body: await handler(call) });
const defaultBackfillBatches = (call: RouteRequest): number => call.api.settings.backfillBatches;

/** Backfills one pair for a BingX source type. As in the app, `start` and `end` are validated but not used. */
const backfillDataSource: RouteHandler = async (call) => {
  const body = await readObjectBody(call);
  if (!String(body.sourceType).startsWith("bingx_")) throw new HttpError(400, { error: "Unsupported source type" });
  for (const name of ["start", "end"])
    if (Number.isNaN(Date.parse(String(body[name])))) throw invalidRequestError(`${name} must be a time`);
  const pair = findPair(String(body.pair), call.api.settings.pairs);
  if (!pair) throw invalidRequestError("pair must be one that is ingested");
  await runIngestion(
    { ...call, body: async () => ({ pairs: [pair] }) },
    "data_sources.backfill",
    "maxBatches",
    defaultBackfillBatches(call),
  );
  return { status: 202, body: { status: "accepted" } };
};

/** Wraps a handler of POST /ops/ingestion/:source/... so that it rejects every data source except BingX. */
const requireBingxSource =
  (handler: RouteHandler): RouteHandler =>
  (call) => {
    if (call.params.source !== "bingx")
      throw ["tradingview", "telegram"].includes(call.params.source)
        ? new HttpError(501, { error: `the API test double does not support ingestion from ${call.params.source}` })
        : new HttpError(400, { error: "Unknown source" });
    return handler(call);
  };

export const marketRoutes: RouteTable = {
  "GET /bingx/market-data/pairs": listPairs,
  "GET /bingx/market-data/candles": listCandles,
  "POST /bingx/market-data/backfill": respondAccepted((call) =>
    runIngestion(call, "bingx.backfill", "maxBatches", defaultBackfillBatches(call)),
  ),
  "POST /bingx/market-data/refresh": respondAccepted((call) => runIngestion(call, "bingx.refresh", "maxBatches", 1)),
  "POST /ingestion/bingx/backfill": respondWithSummaries((call) =>
    runIngestion(call, "ingestion.bingx.backfill", "max_batches", defaultBackfillBatches(call)),
  ),
  "POST /ingestion/bingx/refresh": respondWithSummaries((call) =>
    runIngestion(call, "ingestion.bingx.refresh", "max_batches", 1),
  ),
  "POST /ops/ingestion/:source/run": requireBingxSource(
    respondWithSummaries((call) => runIngestion(call, "ingestion.run", "max_batches", 1)),
  ),
  "POST /ops/ingestion/:source/backfill": requireBingxSource(
    respondWithSummaries((call) =>
      runIngestion(call, "ingestion.backfill", "max_batches", defaultBackfillBatches(call)),
    ),
  ),
  "POST /data-sources/backfill": backfillDataSource,
};
