/** SQL interface of the document store, implemented by Postgres in the cluster and SQLite on the legacy host. */
export type SqlParameter = string | number | null;
export type SqlResultRow = Readonly<Record<string, unknown>>;

export interface SqlExecutor {
  /** Runs a statement with the placeholders $1, $2, … and returns all rows. */
  all(text: string, params?: readonly SqlParameter[]): Promise<SqlResultRow[]>;
}

/** SQL fragments that differ between Postgres and SQLite. */
export interface SqlDialect {
  /** Column type that preserves JSON text exactly and supports the ->> operator. */
  readonly json: string;
  /** Returns an expression that casts a JSON column to text. */
  text(column: string): string;
  /** Collation clause for bytewise comparison, which is how Convex orders strings. */
  readonly bytewiseCollation: string;
  /** Clause of an index column that sorts nulls before all values, as Convex sorts missing fields. */
  readonly indexNullsFirst: string;
  /** Type of a float column. */
  readonly float: string;
  /** Returns a FROM item that expands a JSON array of triples into the columns a (text), b (float) and c (json). */
  expandTriples(param: string): string;
  /** Returns a SELECT that yields each string of a JSON array. */
  selectStrings(param: string): string;
}

export interface TransactionalSqlDatabase {
  readonly dialect: SqlDialect;
  /** Runs single read statements outside any transaction. */
  readonly reads: SqlExecutor;
  /** Runs `run` in a write transaction, which is rolled back if it throws. */
  transaction<T>(run: (sql: SqlExecutor) => Promise<T>): Promise<T>;
  /** Runs `run` in a read transaction that sees a consistent snapshot, despite concurrent writes. */
  snapshot<T>(run: (sql: SqlExecutor) => Promise<T>): Promise<T>;
  close(): Promise<void>;
}
