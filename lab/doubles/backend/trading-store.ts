/** Stores the agent configuration and trades in Postgres, as the app does with TIMESCALE_RL_OPS_ENABLED. */
import { randomUUID } from "node:crypto";
import type { Param, Sql } from "../convex/store/sql";
import type { Filter, Row, Store } from "./store";

const NUMBER = "double precision";
const WRITTEN = "timestamptz NOT NULL DEFAULT now()";
const COMMON = { id: "text PRIMARY KEY", created_at: WRITTEN, updated_at: WRITTEN };

/**
 * Column types by table. All of the app's columns are needed, because a data move rehearsal runs the real API on these
 * tables.
 */
const TABLES: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  agent_configurations: {
    ...COMMON,
    enabled: "boolean",
    mode: "text",
    max_position_size: NUMBER,
    daily_loss_limit: NUMBER,
    allowed_instruments: "jsonb",
    kill_switch: "boolean NOT NULL",
    kill_switch_reason: "text",
    min_confidence_score: NUMBER,
    allowed_source_ids: "jsonb",
    promotion_required: "boolean",
    promotion_min_trades: "integer",
    promotion_min_win_rate: NUMBER,
    promotion_min_net_pnl: NUMBER,
    promotion_max_drawdown: NUMBER,
  },
  trades: {
    ...COMMON,
    signal_id: "text",
    agent_config_id: "text",
    agent_run_id: "text",
    instrument: "text",
    side: "text",
    quantity: NUMBER,
    status: "text",
    mode: "text",
    client_order_id: "text",
    avg_fill_price: NUMBER,
    position_size: NUMBER,
    pnl: NUMBER,
    pnl_pct: NUMBER,
    tp_price: NUMBER,
    sl_price: NUMBER,
    closed_at: "timestamptz",
    liquidation_price: NUMBER,
    leverage: NUMBER,
    margin_type: "text",
  },
};

/** The arguments of `data:query` and `data:write`, as store.ts sends them. */
interface Call {
  readonly table?: string;
  readonly action?: string;
  readonly filters?: readonly Filter[];
  readonly order?: { readonly field: string };
  readonly limit?: number;
  readonly payload?: Row;
}

export class TradingStore implements Store {
  private created = false;

  /** @param fallback the store for all other tables */
  constructor(
    private readonly rest: Store,
    private readonly sql: Sql,
  ) {}

  async query<T>(path: string, args: object): Promise<T> {
    const { table = "", filters, order, limit } = args as Call;
    if (!(table in TABLES)) return this.rest.query(path, args);
    const [where, values] = whereClause(filters);
    const rest = `${order ? `ORDER BY ${order.field} DESC` : ""} LIMIT ${limit ?? "ALL"}`;
    return this.run(`SELECT row_to_json(t)::text AS json FROM ${table} t ${where} ${rest}`, values);
  }

  async mutation<T>(path: string, args: object): Promise<T> {
    const { table = "", action, filters, payload } = args as Call;
    if (!(table in TABLES)) return this.rest.mutation(path, args);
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

  private async run<T>(statement: string, values: readonly Param[]): Promise<T> {
    if (!this.created) {
      const definitions = Object.entries(TABLES).map(
        ([name, columns]) =>
          `CREATE TABLE IF NOT EXISTS ${name} (${Object.entries(columns)
            .map((column) => column.join(" "))
            .join()})`,
      );
      await this.sql.all(definitions.join(";"));
      this.created = true;
    }
    const rows = await this.sql.all(statement, values);
    return { data: rows.map(({ json }) => JSON.parse(String(json)) as Row) } as T;
  }
}

/**
 * Returns a WHERE clause and its parameters. Supports only equality on text columns, which is all that the double
 * needs.
 */
function whereClause(filters: readonly Filter[] = []): [string, Param[]] {
  const conditions = filters.map(({ field }, index) => `${field} = $${index + 1}`);
  return [conditions.length > 0 ? `WHERE ${conditions.join(" AND ")}` : "", filters.map(({ value }) => String(value))];
}
