/** SQLite implementation of `Database`, for a backend without Postgres. */
import { SQL } from "bun";
import type { TransactionalSqlDatabase, SqlDialect, SqlParameter, SqlResultRow, SqlExecutor } from "./sql";

const dialect: SqlDialect = {
  json: "text",
  text: (column) => column,
  bytewiseCollation: "",
  indexNullsFirst: "",
  float: "real",
  expandTriples: (param) =>
    `(SELECT json_extract(value, '$[0]') AS a, json_extract(value, '$[1]') AS b, json_extract(value, '$[2]') AS c FROM json_each(${param}))`,
  selectStrings: (param) => `SELECT value FROM json_each(${param})`,
};

const createSqlAdapter = (file: SQL): SqlExecutor => ({
  all: async (text: string, params: readonly SqlParameter[] = []) => [
    ...((await file.unsafe(text.replace(/\$(\d+)/g, "?$1"), [...params])) as Iterable<SqlResultRow>),
  ],
});

export async function openSqlite(path: string): Promise<TransactionalSqlDatabase> {
  const open = async () => {
    const file = new SQL({ adapter: "sqlite", filename: path, create: true });
    // WAL keeps the writer from blocking readers, and FULL syncs each commit to disk before it returns.
    for (const pragma of ["journal_mode = WAL", "synchronous = FULL", "busy_timeout = 5000"])
      await file.unsafe(`PRAGMA ${pragma}`);
    return file;
  };
  const [writer, reader] = [await open(), await open()];
  let queue: Promise<unknown> = Promise.resolve();
  return {
    dialect,
    reads: createSqlAdapter(reader),
    transaction<T>(run: (sql: SqlExecutor) => Promise<T>): Promise<T> {
      const turn = queue.then(async () => {
        await writer.unsafe("BEGIN IMMEDIATE");
        try {
          const result = await run(createSqlAdapter(writer));
          await writer.unsafe("COMMIT");
          return result;
        } catch (error) {
          await writer.unsafe("ROLLBACK");
          throw error;
        }
      });
      queue = turn.catch(() => undefined);
      return turn;
    },
    async snapshot(run) {
      const file = await open();
      try {
        await file.unsafe("BEGIN");
        return await run(createSqlAdapter(file));
      } finally {
        await file.close();
      }
    },
    async close() {
      await queue;
      await reader.close();
      await writer.close();
    },
  };
}
