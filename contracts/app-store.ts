/**
 * The two environment variables that make the app store data in the Postgres database at TIMESCALE_URL. Both are on, as
 * in the app's own deployment, unless an environment's `tuning` turns them off.
 */
import { TABLE_NAME_BY_FEED } from "./markets";

export const POSTGRES_STORAGE_FLAGS = {
  /** Stores market data in Postgres. When off, market data is stored in Convex. */
  marketData: "TIMESCALE_MARKET_DATA_ENABLED",
  /**
   * Stores agents, runs, risk limits, alerts and data gaps in Postgres. When off, the app has no agents and cannot
   * trade.
   */
  trading: "TIMESCALE_RL_OPS_ENABLED",
} as const;
export type PostgresStorageFlag = (typeof POSTGRES_STORAGE_FLAGS)[keyof typeof POSTGRES_STORAGE_FLAGS];

/** Values that the app parses as false. */
const FALSE_VALUES = ["", "0", "false", "no", "off"];

/** Returns whether the app parses the value of a boolean variable as true. An unset variable is false. */
export const isEnvFlagEnabled = (value: string | undefined): boolean =>
  !FALSE_VALUES.includes((value ?? "").trim().toLowerCase());

/**
 * Returns whether the app stores a kind of data in Postgres, according to the POSTGRES_STORAGE_FLAGS variable `key`.
 * @param tuning the API's or the worker's tuning; validation ensures that both set these variables identically
 */
export const isStoredInPostgres = (tuning: Readonly<Record<string, string>>, key: PostgresStorageFlag): boolean =>
  isEnvFlagEnabled(tuning[key] ?? "true");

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
