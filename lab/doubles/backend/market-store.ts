/**
 * Stores market data in the app's Postgres tables at TIMESCALE_URL, as the app does with TIMESCALE_MARKET_DATA_ENABLED.
 * Calls for other tables go to Convex.
 */
import { FEED_DEFINITIONS } from "../../../contracts/markets";
import { FEED_TABLES } from "../convex/functions/feeds";
import type { ArgumentValidator } from "../convex/functions/validate";
import type { SqlExecutor } from "../convex/store/sql";
import type { StoredRow, BackendStore } from "./store";

interface Table {
  readonly name: string;
  /** Name of the row's timestamp column. */
  readonly time: string;
  readonly key: readonly string[];
  /** Postgres type of each column, excluding the columns common to all tables. */
  readonly columns: Readonly<Record<string, string>>;
}

/** Limit of a query that names none. The app has no limit. */
const MAX_ROWS = 1_000_000;
const WRITE_TIME_COLUMNS = ["created_at", "updated_at"];

/** The app's market data tables, by name. Their columns match the Convex fields. */
const TABLES = new Map(
  FEED_TABLES.map(({ table: name, group, last, also = [], row }): [string, Table] => {
    const { time } = Object.values(FEED_DEFINITIONS).find((record) => record.table === name)!;
    const columns = Object.entries(row)
      .filter(([field]) => field !== "id" && !WRITE_TIME_COLUMNS.includes(field))
      .map(([field, validator]) => [field, postgresColumnType(field, validator)]);
    return [
      name,
      { name, time, key: [...group, last, ...also], columns: Object.fromEntries(columns) as Table["columns"] },
    ];
  }),
);

function postgresColumnType(field: string, validator: ArgumentValidator): string {
  const [text, number] = ["", 0].map((value) => validator(value, field) === undefined);
  if (text && number) return "jsonb";
  if (number) return "double precision";
  return /_(at|time)$/.test(field) ? "timestamptz" : "text";
}

type QueryArguments = Readonly<Record<string, string | number | undefined>>;

export class PostgresMarketDataStore implements BackendStore {
  private schema: Promise<unknown> | undefined;

  constructor(
    private readonly convex: BackendStore,
    private readonly sql: SqlExecutor,
  ) {}

  query<T>(path: string, args: object): Promise<T> {
    const [name, functionName] = path.split(":");
    const table = TABLES.get(name);
    if (table === undefined) return this.convex.query(path, args);
    const read =
      functionName === "listByRange"
        ? this.queryRange(table, args as QueryArguments)
        : this.queryBoundaryTime(table, functionName === "earliestTime" ? "min" : "max", args as QueryArguments);
    return read as Promise<T>;
  }

  async mutation<T>(path: string, args: object): Promise<T> {
    // Order books are inserted through `data:write`; other rows are upserted through their table's function.
    const { table: inserted = "", payload } = args as {
      readonly table?: string;
      readonly payload?: readonly StoredRow[];
    };
    const table = TABLES.get(path === "data:write" ? inserted : path.split(":")[0]);
    if (table === undefined) return this.convex.mutation(path, args);
    return (await this.write(table, payload ?? (args as { readonly rows: readonly StoredRow[] }).rows, !payload)) as T;
  }

  private async write({ name, key, columns }: Table, rows: readonly StoredRow[], replace: boolean): Promise<void> {
    await this.ensureTables();
    const names = Object.keys(columns).join(", ");
    const changes = Object.keys(columns)
      .filter((column) => !key.includes(column))
      .map((column) => `${column} = excluded.${column}, `);
    await this.sql.all(
      `INSERT INTO ${name} (${names})
SELECT DISTINCT ON (${key.join(", ")}) ${names} FROM json_populate_recordset(NULL::${name}, $1::text::json) WITH ORDINALITY
ORDER BY ${key.join(", ")}, ordinality DESC
ON CONFLICT (${key.join(", ")}) DO ${replace ? `UPDATE SET ${changes.join("")}updated_at = now()` : "NOTHING"}`,
      [JSON.stringify(rows)],
    );
  }

  private async queryBoundaryTime(
    { name, time }: Table,
    aggregate: "min" | "max",
    { pair }: QueryArguments,
  ): Promise<string | null> {
    await this.ensureTables();
    const [row] = await this.sql.all(`SELECT ${aggregate}(${time}) AS time FROM ${name} WHERE pair = $1`, [pair!]);
    return (toJsonRow(row) as { time: string | null }).time;
  }

  private async queryRange(
    { name, time }: Table,
    { pair, interval, start, end, order, limit }: QueryArguments,
  ): Promise<StoredRow[]> {
    await this.ensureTables();
    const rows = await this.sql.all(
      `SELECT * FROM ${name} WHERE pair = $1 AND ${time} >= $2::text::timestamptz AND ${time} <= $3::text::timestamptz
${interval === undefined ? "" : "AND interval = $5"} ORDER BY ${time} ${order === "desc" ? "DESC" : "ASC"} LIMIT $4`,
      [
        pair!,
        start || "-infinity",
        end || "infinity",
        limit ?? MAX_ROWS,
        ...(interval === undefined ? [] : [interval]),
      ],
    );
    return rows.map(toJsonRow);
  }

  /**
   * Creates the tables on first use. As in the app, a failure is cached forever, so a worker that starts before
   * Postgres never stores market data.
   */
  private ensureTables(): Promise<unknown> {
    return (this.schema ??= this.sql.all(
      [...TABLES.values()]
        .map(({ name, key, columns }) => {
          const types = Object.entries(columns).map(([column, type]) => `${column} ${type}`);
          const written = WRITE_TIME_COLUMNS.map((column) => `${column} timestamptz NOT NULL DEFAULT now()`);
          return `CREATE TABLE IF NOT EXISTS ${name} (${[...types, ...written, `PRIMARY KEY (${key.join(", ")})`].join(", ")})`;
        })
        .join(";"),
    ));
  }
}

/** Converts a row's dates to ISO strings, as the app returns them. */
function toJsonRow(row: StoredRow): StoredRow {
  return JSON.parse(JSON.stringify(row)) as StoredRow;
}
