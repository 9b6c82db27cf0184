/** Stores the agent, its trades and their orders in Postgres, as the app does with TIMESCALE_RL_OPS_ENABLED. */
import { randomUUID } from "node:crypto";
import type { SqlParameter, SqlExecutor } from "../convex/store/sql";
import type { RowFilter, StoredRow, BackendStore } from "./store";

const FLOAT_COLUMN = "double precision";
const WRITE_TIME_COLUMN = "timestamptz NOT NULL DEFAULT now()";
const COMMON_COLUMNS = { id: "text PRIMARY KEY", created_at: WRITE_TIME_COLUMN, updated_at: WRITE_TIME_COLUMN };

/**
 * Column types by table. All of the app's columns are needed, because a rehearsal of `gvfx data move` runs the real
 * app's API on these tables.
 */
const TABLES: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  agent_configurations: {
    ...COMMON_COLUMNS,
    enabled: "boolean",
    mode: "text",
    max_position_size: FLOAT_COLUMN,
    daily_loss_limit: FLOAT_COLUMN,
    allowed_instruments: "jsonb",
    kill_switch: "boolean NOT NULL",
    kill_switch_reason: "text",
    min_confidence_score: FLOAT_COLUMN,
    allowed_source_ids: "jsonb",
    promotion_required: "boolean",
    promotion_min_trades: "integer",
    promotion_min_win_rate: FLOAT_COLUMN,
    promotion_min_net_pnl: FLOAT_COLUMN,
    promotion_max_drawdown: FLOAT_COLUMN,
  },
  trades: {
    ...COMMON_COLUMNS,
    signal_id: "text",
    agent_config_id: "text",
    agent_run_id: "text",
    instrument: "text",
    side: "text",
    quantity: FLOAT_COLUMN,
    status: "text",
    mode: "text",
    client_order_id: "text",
    avg_fill_price: FLOAT_COLUMN,
    position_size: FLOAT_COLUMN,
    pnl: FLOAT_COLUMN,
    pnl_pct: FLOAT_COLUMN,
    tp_price: FLOAT_COLUMN,
    sl_price: FLOAT_COLUMN,
    closed_at: "timestamptz",
    liquidation_price: FLOAT_COLUMN,
    leverage: FLOAT_COLUMN,
    margin_type: "text",
  },
  trade_executions: {
    ...COMMON_COLUMNS,
    trade_id: "text",
    trade_decision_id: "text",
    execution_kind: "text",
    exchange_order_id: "text",
    client_order_id: "text",
    idempotency_key: "text",
    trace_id: "text",
    execution_mode: "text",
    requested_instrument: "text",
    requested_side: "text",
    requested_quantity: FLOAT_COLUMN,
    filled_quantity: FLOAT_COLUMN,
    average_price: FLOAT_COLUMN,
    status: "text",
    status_reason: "text",
    reconciled_at: "timestamptz",
    reconciliation_status: "text",
    attempt_count: "integer",
    last_attempt_at: "timestamptz",
    executed_at: WRITE_TIME_COLUMN,
  },
  agent_runs: {
    ...COMMON_COLUMNS,
    mode: "text",
    pair: "text",
    status: "text",
    learning_enabled: "boolean NOT NULL DEFAULT true",
    learning_window_minutes: "integer",
    agent_version_id: "text",
    risk_limit_set_id: "text",
    dataset_version_id: "text",
    feature_set_version_id: "text",
    started_at: WRITE_TIME_COLUMN,
    stopped_at: "timestamptz",
  },
  data_source_configs: {
    ...COMMON_COLUMNS,
    pair: "text NOT NULL",
    source_type: "text NOT NULL",
    enabled: "boolean NOT NULL",
    freshness_threshold_seconds: "integer NOT NULL",
  },
};

/** The columns of each table's unique constraint, on which an upsert conflicts. */
const UNIQUE_COLUMNS: Readonly<Record<string, string>> = { data_source_configs: "pair, source_type" };

/** The arguments of `data:query` and `data:write`, as store.ts sends them. */
interface DataCallArguments {
  readonly table?: string;
  readonly action?: string;
  readonly filters?: readonly RowFilter[];
  readonly order?: { readonly field: string };
  readonly limit?: number;
  readonly payload?: StoredRow;
}

export class PostgresTradingStore implements BackendStore {
  private tablesCreated = false;

  /** @param fallback the store for all other tables */
  constructor(
    private readonly fallback: BackendStore,
    private readonly sql: SqlExecutor,
  ) {}

  async query<T>(path: string, args: object): Promise<T> {
    const { table = "", filters, order, limit } = args as DataCallArguments;
    if (!(table in TABLES)) return this.fallback.query(path, args);
    const [where, values] = whereClause(filters);
    const rest = `${order ? `ORDER BY ${order.field} DESC` : ""} LIMIT ${limit ?? "ALL"}`;
    return this.run(`SELECT row_to_json(t)::text AS json FROM ${table} t ${where} ${rest}`, values);
  }

  async mutation<T>(path: string, args: object): Promise<T> {
    const { table = "", action, filters, payload } = args as DataCallArguments;
    if (!(table in TABLES)) return this.fallback.mutation(path, args);
    if (action === "upsert") return this.upsert(table, [payload ?? []].flat());
    const now = new Date().toISOString();
    const row = { ...(action === "insert" && { id: randomUUID(), created_at: now }), updated_at: now, ...payload };
    const columns = Object.keys(row).filter((column) => column in TABLES[table]);
    const [where, values] = whereClause(filters);
    const source = `SELECT ${columns.join()} FROM json_populate_record(NULL::${table}, $${values.length + 1}::text::json)`;
    const write =
      action === "insert"
        ? `INSERT INTO ${table} AS t (${columns.join()}) ${source}`
        : `UPDATE ${table} t SET (${columns.join()}) = (${source}) ${where}`;
    return this.run(`${write} RETURNING row_to_json(t)::text AS json`, [...values, JSON.stringify(row)]);
  }

  private upsert<T>(table: string, rows: readonly StoredRow[]): Promise<T> {
    const now = new Date().toISOString();
    const columns = Object.keys(TABLES[table]);
    return this.run(
      `INSERT INTO ${table} AS t (${columns.join()}) ` +
        `SELECT ${columns.join()} FROM json_populate_recordset(NULL::${table}, $1::text::json) ` +
        `ON CONFLICT (${UNIQUE_COLUMNS[table]}) DO UPDATE SET ${columns.map((name) => `${name} = excluded.${name}`).join()} ` +
        "RETURNING row_to_json(t)::text AS json",
      [JSON.stringify(rows.map((row) => ({ id: randomUUID(), created_at: now, updated_at: now, ...row })))],
    );
  }

  private async run<T>(statement: string, values: readonly SqlParameter[]): Promise<T> {
    if (!this.tablesCreated) {
      const definitions = Object.entries(TABLES).map(
        ([name, columns]) =>
          `CREATE TABLE IF NOT EXISTS ${name} (${Object.entries(columns)
            .map((column) => column.join(" "))
            .join()}${name in UNIQUE_COLUMNS ? `, UNIQUE (${UNIQUE_COLUMNS[name]})` : ""})`,
      );
      // Without the lock, two replicas that start together would collide in Postgres' catalog.
      await this.sql.all(["SELECT pg_advisory_xact_lock(hashtext('trading tables'))", ...definitions].join(";"));
      this.tablesCreated = true;
    }
    const rows = await this.sql.all(statement, values);
    return { data: rows.map(({ json }) => JSON.parse(String(json)) as StoredRow) } as T;
  }
}

/**
 * Returns a WHERE clause and its parameters. Supports only "eq" and "in" on text columns, which is all that the double
 * needs.
 */
function whereClause(filters: readonly RowFilter[] = []): [string, SqlParameter[]] {
  const conditions = filters.map(
    ({ field }, index) => `${field} IN (SELECT json_array_elements_text($${index + 1}::text::json))`,
  );
  const values = filters.map(({ value }) => JSON.stringify([value].flat()));
  return [conditions.length > 0 ? `WHERE ${conditions.join(" AND ")}` : "", values];
}
