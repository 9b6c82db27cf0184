/**
 * Records in Postgres which runs have started. Nomad starts a run's task again when its node is lost or restarts,
 * whatever the job's restart and reschedule policies say.
 */
import type { PostgresSession } from "./session";

/**
 * Table of started job runs. Its schema name differs from the app's database role, so that the default search path
 * ("$user") does not expose the table to the app.
 */
const TABLE = "gvfx_jobs.starts";
/** How long a run's start is recorded. Longer than any run may last. */
const RETENTION = "30 days";

export async function hasRunStarted(session: PostgresSession, run: string): Promise<boolean> {
  const [{ found }] = await session.unsafe(`SELECT to_regclass('${TABLE}') IS NOT NULL AS found`);
  // Create the table under an advisory lock: two jobs may try at once, and IF NOT EXISTS does not prevent that race.
  if (!found)
    await session.unsafe(`DO $$ BEGIN
      PERFORM pg_advisory_xact_lock(hashtextextended('${TABLE}', 0));
      CREATE SCHEMA IF NOT EXISTS gvfx_jobs;
      CREATE TABLE IF NOT EXISTS ${TABLE} (run text PRIMARY KEY, started_at timestamptz NOT NULL DEFAULT now());
    END $$`);
  return (await session.unsafe(`SELECT run FROM ${TABLE} WHERE run = $1`, [run])).length > 0;
}

/** Records that a job's run has started. Returns false if its start was already recorded. */
export async function recordRunStart(session: PostgresSession, run: string): Promise<boolean> {
  await session.unsafe(`DELETE FROM ${TABLE} WHERE started_at < now() - interval '${RETENTION}'`);
  const insert = `INSERT INTO ${TABLE} (run) VALUES ($1) ON CONFLICT DO NOTHING RETURNING run`;
  return (await session.unsafe(insert, [run])).length > 0;
}
