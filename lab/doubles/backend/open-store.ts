/** Returns a store that routes each table to Convex or Postgres, according to the app's settings. */
import { openPostgres } from "../convex/store/postgres";
import type { SqlExecutor } from "../convex/store/sql";
import { PostgresMarketDataStore } from "./market-store";
import type { BackendSettings } from "./settings";
import { ConvexStore, type BackendStore } from "./store";
import { PostgresTradingStore } from "./trading-store";

/** Each of the app's modules is a separate bundle here, and they must share one connection pool, as in the app. */
const shared = globalThis as { gvfxDoubleStore?: BackendStore; gvfxDoubleSql?: SqlExecutor };

/** Returns the process's store. */
export function openBackendStore(settings: BackendSettings): BackendStore {
  return (shared.gvfxDoubleStore ??= createStore(settings));
}

/** Returns the process's Postgres connections. As in the app, they exist even if all tables are in Convex. */
export function openBackendSql({ postgres: { url, connections } }: BackendSettings): SqlExecutor {
  return (shared.gvfxDoubleSql ??= openPostgres({ url, maxConnections: connections, tls: false }).reads);
}

function createStore(settings: BackendSettings): BackendStore {
  const { convexUrl, inPostgres } = settings;
  const convex = new ConvexStore(convexUrl);
  const store = inPostgres.marketData ? new PostgresMarketDataStore(convex, openBackendSql(settings)) : convex;
  return inPostgres.trading ? new PostgresTradingStore(store, openBackendSql(settings)) : store;
}
