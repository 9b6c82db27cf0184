/**
 * Reads the app's live positions and pending orders from Postgres. Bypasses the app's own functions, which load every
 * trade that was ever filled, and create tables on first use.
 */
import { APP_TRADING_STATE_SQL, type AppTradingState } from "../../contracts/positions";

interface SqlClient {
  unsafe(sql: string): Promise<{ books: string }[]>;
  close(options: { timeout: number }): Promise<void>;
}

declare const Bun: { SQL: new (url: string, options: object) => SqlClient };

const TIMEOUT_MS = 5_000;

/** Queries Postgres on a short-lived connection of its own, so that it never waits for the app's connection pool. */
export async function readAppPositionsAndOrders(url: string): Promise<AppTradingState> {
  // Set statement_timeout, because Postgres does not notice a closed connection while its query waits for a lock.
  const sql = new Bun.SQL(url, { max: 1, prepare: false, connection: { statement_timeout: TIMEOUT_MS } });
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error(`Postgres did not answer within ${TIMEOUT_MS / 1_000} s`)), TIMEOUT_MS);
  });
  try {
    const [{ books }] = await Promise.race([sql.unsafe(APP_TRADING_STATE_SQL), timeout]);
    return JSON.parse(books);
  } finally {
    clearTimeout(timer);
    sql.close({ timeout: 1 }).catch(() => undefined);
  }
}
