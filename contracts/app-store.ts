/**
 * The two environment variables that make the app store data in the Postgres database at TIMESCALE_URL. Both are on, as
 * in the app's own deployment, unless an environment's `tuning` turns them off.
 */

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
