/** Monitoring routes for operators. Routes that return 200 in the app despite a database failure do so here too. */
import { FEED_NAMES } from "../../../../../contracts/markets";
import { summarizeMarketDataGaps } from "../../gaps";
import { findPair, omitAliasPairs } from "../../pairs";
import { loadMarketDataSourceStatuses } from "../../source-status";
import { equalsFilter, queryRows, upsertRows, type StoredRow } from "../../store";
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

/**
 * Wraps a handler to return 200 with a fallback body when the store fails, as the app does. A count of zero in a
 * response can therefore mean either no rows or a store failure.
 */
function withStoreFallback(handler: RouteHandler, fallback: (call: RouteRequest) => unknown): RouteHandler {
  return async (call): Promise<RouteReply> => {
    try {
      return await handler(call);
    } catch (error) {
      if (error instanceof HttpError) throw error;
      call.api.log(`answered without the store: ${error instanceof Error ? error.message : String(error)}`);
      return { body: fallback(call) };
    }
  };
}

const createListHandler =
  (table: string, newestBy: string, defaultLimit: number, maxLimit = 500): RouteHandler =>
  async ({ api, query }) => ({
    body: await queryRows(api.store, table, {
      newestBy,
      limit: readPositiveIntParam(query, "limit", defaultLimit, maxLimit),
    }),
  });

const generatedAtField = ({ api }: RouteRequest): { generated_at: string } => ({
  generated_at: new Date(api.now()).toISOString(),
});

const listSourceStatuses: RouteHandler = async ({ api, query }) => {
  const requestedPair = query.get("pair");
  const pairs =
    requestedPair === null
      ? omitAliasPairs(api.settings.pairs)
      : [findPair(requestedPair, api.settings.pairs) ?? requestedPair];
  return { body: await loadMarketDataSourceStatuses(api.store, pairs, api.now()) };
};

const getGapHealth: RouteHandler = async ({ api, query }) => {
  const [pair, source, limit] = [query.get("pair"), query.get("source_type"), query.get("limit")];
  if (pair !== null && !findPair(pair, api.settings.pairs)) throw new HttpError(400, { error: "Invalid pair" });
  if (limit !== null && !(Number.parseInt(limit, 10) > 0)) throw new HttpError(400, { error: "Invalid limit" });
  const filters = [
    { field: "status", op: "in" as const, value: ["open", "healing"] },
    ...(pair ? [equalsFilter("pair", pair)] : []),
    ...(source ? [equalsFilter("source_type", source)] : []),
  ];
  return {
    body: summarizeMarketDataGaps(
      await queryRows(api.store, "data_gap_events", {
        filters,
        newestBy: "detected_at",
        limit: readPositiveIntParam(query, "limit", 100, 250),
      }),
      api.now(),
    ),
  };
};

const listIngestionRuns: RouteHandler = async ({ api, query }) => {
  const optional = Object.fromEntries(
    ["source_type", "source_id", "feed"].flatMap((name) => (query.get(name) ? [[name, query.get(name)]] : [])),
  );
  const { data } = await api.store.query<{ data: StoredRow[] }>("ingestion_runs:list", {
    ...optional,
    page: readPositiveIntParam(query, "page", 1, 100_000),
    page_size: readPositiveIntParam(query, "page_size", 25, 250),
  });
  return { body: { data, total: data.length } };
};

const getIngestionStatus: RouteHandler = async (call) => {
  const { api } = call;
  const sources = await Promise.all(
    FEED_NAMES.map(async (feed) => {
      const run = await api.store.query<StoredRow | null>("ingestion_runs:latest", {
        source_type: "bingx",
        source_id: null,
        feed,
      });
      const state = run ? (run.status === "succeeded" ? "ok" : run.status) : "unavailable";
      return {
        source_type: "bingx",
        source_id: null,
        feed,
        enabled: true,
        refresh_interval_seconds: 60,
        backoff_base_seconds: null,
        backoff_max_seconds: null,
        last_run: run,
        state,
        last_run_at: run?.started_at ?? null,
        next_run_at: null,
      };
    }),
  );
  return { body: { ...generatedAtField(call), sources } };
};

const getDashboardSummary: RouteHandler = async ({ api }) => {
  const [ideas, signals, trades] = await Promise.all(
    ["ideas", "signals", "trades"].map((table) => queryRows(api.store, table)),
  );
  const [run] = await queryRows(api.store, "sync_runs", { newestBy: "started_at", limit: 1 });
  return {
    body: {
      idea_count: ideas.length,
      signal_count: signals.length,
      trade_count: trades.length,
      last_sync_status: run?.status ?? null,
      last_sync_at: run?.finished_at ?? null,
    },
  };
};

const configureSources: RouteHandler = async (call) => {
  const { sources } = await readObjectBody(call);
  if (!Array.isArray(sources)) throw invalidRequestError("sources must be a list");
  const changed = (sources as { sourceType: string; enabled: boolean; freshnessThresholdSeconds?: number }[]).flatMap(
    (source) =>
      call.api.settings.pairs.map((pair) => ({
        pair,
        source_type: source.sourceType,
        enabled: source.enabled,
        freshness_threshold_seconds: source.freshnessThresholdSeconds ?? 120,
      })),
  );
  await upsertRows(call.api.store, "data_source_configs", changed, ["pair", "source_type"]);
  return {
    body: {
      sources: changed.map((c) => ({
        pair: c.pair,
        sourceType: c.source_type,
        enabled: c.enabled,
        freshnessThresholdSeconds: c.freshness_threshold_seconds,
      })),
    },
  };
};

export const operationsRoutes: RouteTable = {
  "GET /ops/gaps/health": withStoreFallback(getGapHealth, ({ api }) => summarizeMarketDataGaps([], api.now())),
  "GET /ops/alerts": createListHandler("ops_alerts", "triggered_at", 100),
  "GET /ops/ingestion/runs": withStoreFallback(listIngestionRuns, () => ({ data: [], total: 0 })),
  "GET /ops/ingestion/status": withStoreFallback(getIngestionStatus, (call) => ({
    ...generatedAtField(call),
    sources: [],
  })),
  "GET /ops/retry-queue": createListHandler("retry_queue", "created_at", 50),
  "GET /ops/audit": withStoreFallback(
    async ({ api, query }) => ({
      body: {
        data: await queryRows(api.store, "ops_audit_events", {
          newestBy: "created_at",
          limit: readPositiveIntParam(query, "limit", 100, 500),
        }),
      },
    }),
    () => ({ data: [] }),
  ),
  "GET /data-sources/status": listSourceStatuses,
  "PATCH /data-sources/config": configureSources,
  "GET /bingx/market-data/status": listSourceStatuses,
  "GET /sync/runs": async ({ api, query }) => ({
    body: (
      await api.store.query<{ data: StoredRow[] }>(
        "sync_runs:list",
        query.get("source_id") ? { source_id: query.get("source_id") } : {},
      )
    ).data,
  }),
  "GET /risk-limits": createListHandler("risk_limit_sets", "created_at", 100),
  "GET /datasets": createListHandler("dataset_versions", "created_at", 100),
  "GET /dashboard/summary": withStoreFallback(getDashboardSummary, () => ({
    idea_count: 0,
    signal_count: 0,
    trade_count: 0,
    last_sync_status: null,
    last_sync_at: null,
  })),
};
