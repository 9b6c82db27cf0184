/** Default values that the app's data.ts adds to rows. */
import { randomUUID } from "node:crypto";
import type { ConvexObject } from "../values/value";

/** Additional timestamp field by table, which defaults to the time of the insert. */
const TIMESTAMP_FIELD_BY_TABLE: Readonly<Record<string, string>> = {
  ideas: "ingested_at",
  telegram_posts: "ingested_at",
  news_items: "ingested_at",
  signals: "generated_at",
  sync_runs: "started_at",
  ingestion_runs: "started_at",
  trade_executions: "executed_at",
  trade_state_events: "recorded_at",
  account_risk_policies: "effective_from",
  observability_metrics: "recorded_at",
  ops_alerts: "triggered_at",
  idea_revisions: "recorded_at",
  tradingview_ideas: "scraped_at",
  tradingview_idea_updates: "scraped_at",
};

export function ensureRowId(row: ConvexObject): ConvexObject {
  return row.id ? row : { ...row, id: randomUUID() };
}

export function applyInsertDefaults(table: string, row: ConvexObject, now: string): ConvexObject {
  const filled = ensureRowId(row);
  for (const field of [
    "created_at",
    "updated_at",
    ...(table in TIMESTAMP_FIELD_BY_TABLE ? [TIMESTAMP_FIELD_BY_TABLE[table]] : []),
  ])
    filled[field] ??= now;
  if (table === "trades") filled.closed_at ??= null;
  return filled;
}

export function applyUpdateDefaults(row: ConvexObject, now: string): ConvexObject {
  return { ...row, updated_at: row.updated_at ?? now };
}
