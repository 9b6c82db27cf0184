/** Tracks when each pair's data was last received, in the app's table data_source_status. */
import { FEED_NAMES, type Feed } from "../../../contracts/markets";
import { equalsFilter, queryRows, updateRows, upsertRows, type StoredRow, type BackendStore } from "./store";

/** Returns the app's `source_type` values for a feed. */
const sourceTypesForFeed = (feed: Feed): readonly string[] =>
  feed === "mark_index" ? ["bingx_mark_price", "bingx_index_price"] : [`bingx_${feed}`];

/** Age in seconds at which data is stale, by source type, as in the app. */
const FRESHNESS_THRESHOLD_SECONDS: Readonly<Record<string, number>> = {
  ...Object.fromEntries(FEED_NAMES.flatMap((feed) => sourceTypesForFeed(feed).map((source) => [source, 120]))),
  bingx_orderbook: 60,
  bingx_funding: 8 * 3600,
  ideas: 3600,
  signals: 3600,
  news: 6 * 3600,
  ocr_text: 12 * 3600,
  trades: 900,
};

/** Upserts the last-seen times into data_source_status. @param seen ISO times by feed and pair */
export async function recordMarketDataLastSeenTimes(
  store: BackendStore,
  seen: ReadonlyMap<Feed, ReadonlyMap<string, string>>,
  nowMs: number,
): Promise<void> {
  const statuses = FEED_NAMES.flatMap((feed) =>
    [...(seen.get(feed) ?? [])].flatMap(([pair, last_seen_at]) =>
      sourceTypesForFeed(feed).map((source_type) => ({
        pair,
        source_type,
        last_seen_at,
        freshness_threshold_seconds: FRESHNESS_THRESHOLD_SECONDS[source_type],
        status: freshnessStatus(last_seen_at, FRESHNESS_THRESHOLD_SECONDS[source_type], nowMs),
        updated_at: new Date(nowMs).toISOString(),
      })),
    ),
  );
  if (statuses.length > 0) await upsertRows(store, "data_source_status", statuses, ["pair", "source_type"]);
}

/**
 * Runs one pass of the app's data source monitor, which pauses the agent's runs on a pair with a stale source, and
 * audits nothing. For the source `trades` only, it updates `updated_at` but not `last_seen_at`.
 */
export async function runDataSourceMonitor(
  store: BackendStore,
  pairs: readonly string[],
  nowMs: number,
): Promise<void> {
  const updated_at = new Date(nowMs).toISOString();
  const touched = pairs.map((pair) => ({ pair, source_type: "trades", updated_at }));
  await upsertRows(store, "data_source_status", touched, ["pair", "source_type"]);
  for (const run of await queryRows(store, "agent_runs", { filters: [equalsFilter("status", "running")] })) {
    const sources = await loadMarketDataSourceStatuses(store, [String(run.pair)], nowMs);
    if (sources.some(({ enabled, status }) => enabled && status !== "ok"))
      await updateRows(store, "agent_runs", [equalsFilter("id", run.id)], { status: "paused", updated_at });
  }
}

function freshnessStatus(lastSeenAt: string | null, seconds: number, nowMs: number): "ok" | "stale" | "unavailable" {
  const last = lastSeenAt ? Date.parse(lastSeenAt) : Number.NaN;
  if (Number.isNaN(last)) return "unavailable";
  return nowMs - last > seconds * 1000 ? "stale" : "ok";
}

/**
 * Returns the status of every source for every pair. As in the app, a source that was never seen and is not configured
 * is "ok".
 */
export async function loadMarketDataSourceStatuses(
  store: BackendStore,
  pairs: readonly string[],
  nowMs: number,
): Promise<StoredRow[]> {
  const [seen, configured] = await Promise.all([
    queryRows(store, "data_source_status"),
    queryRows(store, "data_source_configs"),
  ]);
  const key = (pair: unknown, source: unknown): string => `${String(pair)}:${String(source)}`;
  const bySource = new Map(seen.map((row) => [key(row.pair, row.source_type), row]));
  const configs = new Map(configured.map((row) => [key(row.pair, row.source_type), row]));
  return pairs.flatMap((pair) =>
    Object.entries(FRESHNESS_THRESHOLD_SECONDS).map(([source_type, defaultSeconds]) => {
      const [row, config] = [bySource.get(key(pair, source_type)), configs.get(key(pair, source_type))];
      const seconds = Number(config?.freshness_threshold_seconds ?? defaultSeconds);
      const last_seen_at = (row?.last_seen_at as string | undefined) ?? null;
      const status = row ? freshnessStatus(last_seen_at, seconds, nowMs) : config ? "unavailable" : "ok";
      return {
        pair,
        source_type,
        enabled: config ? config.enabled : source_type.startsWith("bingx_"),
        status,
        last_seen_at,
        freshness_threshold_seconds: seconds,
        updated_at: row?.updated_at ?? null,
      };
    }),
  );
}
