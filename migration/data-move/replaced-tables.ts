import { POSTGRES_STORAGE_FLAGS, type PostgresStorageFlag } from "../../contracts/app-store";
import { TABLE_NAME_BY_FEED } from "../../contracts/markets";

/**
 * For each environment variable in POSTGRES_STORAGE_FLAGS, the Convex tables that the app stops reading when that variable is
 * true. The migration from the legacy host (`gvfx data move`) does not copy their rows to Postgres.
 */
export const REPLACED_CONVEX_TABLES: Readonly<Record<PostgresStorageFlag, readonly string[]>> = {
  [POSTGRES_STORAGE_FLAGS.marketData]: Object.values(TABLE_NAME_BY_FEED),
  // With trading data in Postgres, only the frontend's statistics still read the Convex table `trades`.
  [POSTGRES_STORAGE_FLAGS.trading]: [
    "account_risk_policies",
    "account_risk_state",
    "agent_configurations",
    "agent_runs",
    "agent_versions",
    "data_gap_events",
    "data_source_configs",
    "data_source_status",
    "dataset_lineage",
    "dataset_versions",
    "evaluation_reports",
    "feature_set_versions",
    "learning_updates",
    "market_input_snapshots",
    "model_artifacts",
    "ops_alerts",
    "ops_audit_events",
    "retry_queue",
    "risk_limit_sets",
    "source_policies",
    "trade_decisions",
    "trade_executions",
    "trade_state_events",
    "trades",
  ],
};
