/** Returns a store that routes each table to Convex or Postgres, according to the app's settings. */
import { openPostgres } from "../convex/store/postgres";
import { PostgresMarketDataStore } from "./market-store";
import type { BackendSettings } from "./settings";
import { ConvexStore, type BackendStore } from "./store";
import { PostgresTradingStore } from "./trading-store";

/**
 * Returns the process's store. It is kept on `globalThis`, because each of the app's modules is a separate bundle here,
 * and they must share one connection pool, as in the app.
 */
export function openBackendStore(settings: BackendSettings): BackendStore {
  const shared = globalThis as { gvfxDoubleStore?: BackendStore };
  return (shared.gvfxDoubleStore ??= createStore(settings));
}

function createStore({ convexUrl, postgres, inPostgres }: BackendSettings): BackendStore {
  const convex = new ConvexStore(convexUrl);
  if (!inPostgres.marketData && !inPostgres.trading) return convex;
  const sql = openPostgres({ url: postgres.url, maxConnections: postgres.connections, tls: false }).reads;
  const store = inPostgres.marketData ? new PostgresMarketDataStore(convex, sql) : convex;
  return inPostgres.trading ? new PostgresTradingStore(store, sql) : store;
}
