/**
 * The repair's undo log: a Postgres table with each row that the repair is about to replace or add. An entry is committed
 * before its row is written, whether the app keeps that row in Postgres or in Convex. The statement that reads it is in
 * docs/guides/backfill.md#undo-the-repair.
 *
 * An entry whose write failed is harmless, because the undo changes only rows that have the entry's new values. A
 * trigger would change the app's tables, fire for each streamed write, and miss Convex. Entries expire by age alone,
 * because a row limit would drop most of the first repair, which replaces legacy's history.
 */
import { describeError } from "../shared/errors";
import type { AppMarketDataFunctions, CandleSeries } from "./app-functions";

export const UNDO_LOG_DAYS = 14;
/** Most expired entries that one write deletes. It is ten times what one write adds, and keeps the statement short. */
const EXPIRY_BATCH = 5_000;

/** The schema is not the app's, so a data move neither refuses these rows, nor compares or replaces them. */
const CREATE_SQL = `CREATE SCHEMA IF NOT EXISTS gvfx_repair;
  CREATE TABLE IF NOT EXISTS gvfx_repair.undo_log (
    id bigint GENERATED ALWAYS AS IDENTITY,
    repaired_at timestamptz NOT NULL DEFAULT now(),
    pair text NOT NULL,
    series text NOT NULL,
    time timestamptz NOT NULL,
    old_row jsonb,
    new_row jsonb NOT NULL,
    PRIMARY KEY (pair, series, time, id));
  CREATE INDEX IF NOT EXISTS undo_log_repaired_at ON gvfx_repair.undo_log (repaired_at)`;

/** An entry replaces its row's newest entry if they are equal, so that retries of a failing write do not grow the log. */
const APPEND_SQL = `WITH entry AS (
    SELECT * FROM jsonb_to_recordset($3::text::jsonb) AS e(time timestamptz, "oldRow" jsonb, "newRow" jsonb)
  ), repeated AS (
    DELETE FROM gvfx_repair.undo_log WHERE ctid = ANY (ARRAY(
      SELECT newest.ctid FROM entry, LATERAL (
        SELECT ctid, old_row, new_row FROM gvfx_repair.undo_log
        WHERE pair = $1 AND series = $2 AND time = entry.time ORDER BY id DESC LIMIT 1) newest
      WHERE old_row IS NOT DISTINCT FROM "oldRow" AND new_row = "newRow"))
  ), expired AS (
    DELETE FROM gvfx_repair.undo_log WHERE ctid = ANY (ARRAY(
      SELECT ctid FROM gvfx_repair.undo_log WHERE repaired_at < now() - interval '${UNDO_LOG_DAYS} days'
      ORDER BY repaired_at LIMIT ${EXPIRY_BATCH}))
  )
  INSERT INTO gvfx_repair.undo_log (pair, series, time, old_row, new_row)
  SELECT $1, $2, time, "oldRow", "newRow" FROM entry`;

export interface UndoEntry {
  /** The candle's open time or the funding rate's settlement, as an ISO time. */
  time: string;
  /** The stored row's columns, without its key. Undefined if the repair adds the row. */
  oldRow: object | undefined;
  /** The values that the repair writes. The undo leaves a row that no longer has them. */
  newRow: object;
}

/**
 * Commits entries to the undo log, which it creates if necessary.
 * @throws Error if they are not committed. The caller must then leave the rows unchanged.
 */
export async function appendToUndoLog(
  app: AppMarketDataFunctions,
  { pair, interval }: CandleSeries,
  entries: readonly UndoEntry[],
): Promise<void> {
  if (entries.length === 0) return;
  // JSON has no NaN or Infinity, but Postgres reads them from strings.
  const json = JSON.stringify(entries, (_, it) => (typeof it === "number" && !Number.isFinite(it) ? String(it) : it));
  try {
    const sql = app.getTimescaleSql("market data is repaired");
    const append = (): Promise<unknown> => sql.unsafe(APPEND_SQL, [pair, interval, json]);
    // The table is missing on first use, and after a restore of an earlier backup.
    await append().catch(async () => {
      await sql.unsafe(CREATE_SQL, []);
      await append();
    });
  } catch (cause) {
    throw new Error(`the undo log cannot be written, so no row was replaced: ${describeError(cause)}`, { cause });
  }
}
