/**
 * Lets one process at a time ingest from Telegram, which revokes a session that two public addresses use at once.
 * The app's ingest locks cover only one source each, and its processes run on two nodes.
 */
import { readResult, type Fetch } from "./lock-tracker";

interface SqlClient {
  unsafe(sql: string): Promise<{ done: boolean }[]>;
}

declare const Bun: { SQL: new (url: string, options: object) => SqlClient };

const START = /^\{"path":"ingestion_runs:startIfIdle".*"source_type":"telegram"/;
const COMPLETE = /^\{"path":"ingestion_runs:complete"/;
/** Frees the lock of an ingest that hangs, or that the app never completes. It uses Telegram only at its start. */
const LIFETIME_MS = 10 * 60_000;

/** Holds a Postgres advisory lock from each Telegram ingest's start to its completion. Ingests of one process share it. */
export function wrapFetchWithTelegramLock(send: Fetch, postgresUrl: string): Fetch {
  const connection = { statement_timeout: 5_000, idle_session_timeout: LIFETIME_MS };
  const sql = new Bun.SQL(postgresUrl, { max: 1, prepare: false, connectionTimeout: 5, connection });
  const call = async (name: "pg_try_advisory_lock" | "pg_advisory_unlock"): Promise<boolean> =>
    (await sql.unsafe(`SELECT ${name}(hashtextextended('gvfx:telegram-session', 0)) AS done`))[0].done;
  // If this fails, the lock ends with its connection.
  const unlock = (): Promise<unknown> => call("pg_advisory_unlock").catch(() => undefined);
  const runs = new Set<string>();

  return async (input, init) => {
    const body = typeof init?.body === "string" ? init.body : "";
    if (COMPLETE.test(body) && runs.delete([JSON.parse(body).args].flat()[0].id)) await unlock();
    if (!START.test(body)) return send(input, init);

    // Do not wait for the lock: Convex's client sends one mutation at a time, so that would delay all the others.
    if (!(await call("pg_try_advisory_lock")))
      throw new Error(
        "another process is ingesting from Telegram, which revokes a session that two addresses use at once. " +
          "Fix: repeat the request later",
      );
    let result: { created: boolean; run: { id: string } } | undefined;
    try {
      const response = await send(input, init);
      result = await readResult(response);
      return response;
    } finally {
      if (result?.created) runs.add(result.run.id);
      else await unlock();
    }
  };
}
