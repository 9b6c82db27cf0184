/** Postgres implementation of `Database`, using Bun's built-in client. */
import { SQL } from "bun";
import type { TransactionalSqlDatabase, SqlDialect, SqlParameter, SqlResultRow, SqlExecutor } from "./sql";

const dialect: SqlDialect = {
  json: "json",
  text: (column) => `${column}::text`,
  bytewiseCollation: 'COLLATE "C"',
  indexNullsFirst: "NULLS FIRST",
  float: "float8",
  expandTriples: (param) =>
    `(SELECT r->>0 AS a, (r->>1)::float8 AS b, (r->>2)::json AS c FROM json_array_elements(${param}::text::json) AS r)`,
  selectStrings: (param) => `SELECT json_array_elements_text(${param}::text::json)`,
};

interface StatementRunner {
  unsafe(text: string, params?: unknown[]): PromiseLike<unknown>;
}

const createSqlAdapter = (runner: StatementRunner): SqlExecutor => ({
  all: async (text: string, params: readonly SqlParameter[] = []) => [
    ...((await runner.unsafe(text, [...params])) as Iterable<SqlResultRow>),
  ],
});

interface PostgresSettings {
  /** Connection URL, including the database name. */
  readonly url: string;
  readonly maxConnections: number;
  readonly tls: boolean;
}

export function openPostgres({ url, maxConnections, tls }: PostgresSettings): TransactionalSqlDatabase {
  // Keep the connection timeout short, so that with Postgres unreachable a health check gets an error response instead
  // of timing out.
  const pool = new SQL({
    url,
    max: maxConnections,
    tls: tls ? true : false,
    connectionTimeout: 5,
    onnotice: () => undefined,
  } as ConstructorParameters<typeof SQL>[0]);
  return {
    dialect,
    reads: createSqlAdapter(pool),
    transaction: (run) => pool.begin((tx) => run(createSqlAdapter(tx))) as Promise<never>,
    snapshot: (run) =>
      pool.begin("isolation level repeatable read read only", (tx) => run(createSqlAdapter(tx))) as Promise<never>,
    close: () => pool.close({ timeout: 5 }),
  };
}
