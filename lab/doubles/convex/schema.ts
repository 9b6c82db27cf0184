import { FEED_DEFINITIONS } from "../../../contracts/markets";

/** The tables and indexes of the app's schema (convex/schema.ts). Other tables are created on their first write. */
export const INDEXES_BY_TABLE: Readonly<Record<string, Readonly<Record<string, readonly string[]>>>> = {
  ...Object.fromEntries(
    Object.values(FEED_DEFINITIONS).map(({ table, time }) => [table, { [`by_pair_${time}`]: ["pair", time] }]),
  ),
  bingx_candles: { by_pair_interval_open_time: ["pair", "interval", "open_time"] },
  bingx_trades: { by_pair_trade_id: ["pair", "trade_id"], by_pair_executed_at: ["pair", "executed_at"] },
  ingestion_runs: {
    by_run_id: ["id"],
    by_started_at: ["started_at"],
    by_source_type_started_at: ["source_type", "started_at"],
    by_source_type_source_id_started_at: ["source_type", "source_id", "started_at"],
  },
  sync_runs: { by_run_id: ["id"], by_started_at: ["started_at"], by_source_id_started_at: ["source_id", "started_at"] },
};

/** System table of file metadata. A snapshot contains it only if file storage is included. */
export const STORAGE_TABLE = "_storage";
