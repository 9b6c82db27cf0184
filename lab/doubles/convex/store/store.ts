/** The Convex double's document store, persisted in a SQL database. */
import { STORAGE_TABLE } from "../schema";
import { newDocument, patchDocument, type StoredDocument } from "../values/document";
import { FIRST_TABLE_NUMBER, STORAGE_TABLE_NUMBER } from "../values/id";
import { ChangeLog, type DocumentChange } from "./change-log";
import { MutationBatcher } from "./mutation-batcher";
import type { IndexRange, DocumentReader, DocumentWriter } from "./documents";
import { DatabaseWriterLease } from "./lease";
import type { TransactionalSqlDatabase, SqlExecutor } from "./sql";
import { DocumentSqlTable, type PageRequest, type TableMetadata } from "./tables";
import { TableLocks } from "./table-locks";

/**
 * A SQL table that holds imported documents until it replaces a live Convex table. One left over from an unfinished
 * import is dropped at the next start.
 */
export interface StagedTable {
  readonly name: string;
  readonly relation: number;
}
const STAGED_KEY_PREFIX = "staged:";

export class DocumentStore {
  readonly changes = new ChangeLog();
  private readonly locks = new TableLocks();
  private readonly batches = new MutationBatcher(
    (tables, run) => this.locks.serialized(tables, run),
    async (run) => {
      const changes: DocumentChange[] = [];
      const result = await this.write((sql) => run(this.writer(sql, changes)));
      this.changes.record(changes);
      return result;
    },
  );
  private tablesByName = new Map<string, TableMetadata>();

  private constructor(
    private readonly db: TransactionalSqlDatabase,
    private readonly lease: DatabaseWriterLease,
    private readonly onLeaseLost: (error: Error) => void,
  ) {}

  /**
   * Acquires the lease, creates missing tables and returns the store.
   * @param onLeaseLost called on the first write after another backend has acquired the lease
   */
  static async open(db: TransactionalSqlDatabase, onLeaseLost: (error: Error) => void): Promise<DocumentStore> {
    const store = new DocumentStore(db, await DatabaseWriterLease.acquire(db), onLeaseLost);
    await store.write(async (sql) => {
      await sql.all(
        "CREATE TABLE IF NOT EXISTS tables (name text PRIMARY KEY, number integer NOT NULL, relation integer NOT NULL UNIQUE)",
      );
      await sql.all("CREATE TABLE IF NOT EXISTS facts (name text PRIMARY KEY, value text NOT NULL)");
    });
    await store.load();
    await store.dropStaged();
    await store.ensureTables([STORAGE_TABLE]);
    return store;
  }

  private async load(): Promise<void> {
    const rows = await this.db.reads.all("SELECT name, number, relation FROM tables ORDER BY number");
    this.tablesByName = new Map(
      rows.map((row) => [
        row.name as string,
        { name: row.name as string, number: Number(row.number), relation: Number(row.relation) },
      ]),
    );
  }

  /** Runs a write transaction after verifying the lease. */
  private async write<T>(run: (sql: SqlExecutor) => Promise<T>): Promise<T> {
    try {
      return await this.db.transaction(async (sql) => {
        await this.lease.assertHeld(sql);
        return run(sql);
      });
    } catch (error) {
      if (error instanceof Error && error.name === "LeaseLost") this.onLeaseLost(error);
      throw error;
    }
  }

  /** Returns all tables, including system tables (prefix `_`), ordered by number. */
  tables(): TableMetadata[] {
    return [...this.tablesByName.values()];
  }

  /** Creates the tables that do not exist yet, as deploying a schema does. */
  make(names: readonly string[]): Promise<void> {
    return this.ensureTables(names);
  }

  /** Creates the tables that do not exist yet. */
  private async ensureTables(names: readonly string[]): Promise<void> {
    if (names.every((name) => this.tablesByName.has(name))) return;
    await this.locks.serialized(["tables"], async () => {
      for (const name of names) {
        if (this.tablesByName.has(name)) continue;
        const table = await this.write(async (sql) => {
          const made = { name, number: this.nextFreeTableNumber(name), relation: await this.newRelation(sql) };
          await new DocumentSqlTable(sql, this.db.dialect, made.relation).createIndexes(name);
          await this.attachRelation(sql, made);
          return made;
        });
        this.tablesByName.set(name, table);
      }
    });
  }

  private nextFreeTableNumber(
    name: string,
    taken: readonly number[] = this.tables().map((table) => table.number),
  ): number {
    let number = name === STORAGE_TABLE ? STORAGE_TABLE_NUMBER : FIRST_TABLE_NUMBER;
    while (taken.includes(number)) number++;
    return number;
  }

  /**
   * Makes a SQL table the storage of a Convex table, and recreates the view convex_<table> for inspection with psql.
   */
  private async attachRelation(sql: SqlExecutor, { name, number, relation }: TableMetadata): Promise<void> {
    await sql.all(
      "INSERT INTO tables VALUES ($1, $2, $3) ON CONFLICT (name) DO UPDATE SET number = excluded.number, relation = excluded.relation",
      [name, number, relation],
    );
    await sql.all("DELETE FROM facts WHERE name = $1", [`${STAGED_KEY_PREFIX}${relation}`]);
    await sql.all(`DROP VIEW IF EXISTS "convex_${name}"`);
    await sql.all(`CREATE VIEW "convex_${name}" AS SELECT id, creation_time, doc FROM documents_${relation}`);
  }

  private async newRelation(sql: SqlExecutor): Promise<number> {
    const [row] = await sql.all(
      "INSERT INTO facts VALUES ('relations', '1') ON CONFLICT (name) DO UPDATE SET value = CAST(CAST(facts.value AS integer) + 1 AS text) RETURNING value",
    );
    const number = Number(row.value);
    await new DocumentSqlTable(sql, this.db.dialect, number).create();
    return number;
  }

  private relation(sql: SqlExecutor, name: string): DocumentSqlTable | undefined {
    const table = this.tablesByName.get(name);
    return table && new DocumentSqlTable(sql, this.db.dialect, table.relation);
  }

  private reader(sql: SqlExecutor): DocumentReader {
    return {
      range: async (query: IndexRange) => (await this.relation(sql, query.table)?.range(query)) ?? [],
      scan: (table, equal) => this.relation(sql, table)?.scan(equal) ?? noDocuments(),
      get: async (table, id) => this.relation(sql, table)?.get(id),
    };
  }

  /** @param written receives the changes that the writer makes */
  private writer(sql: SqlExecutor, written: DocumentChange[]): DocumentWriter {
    const relation = (name: string) => {
      const found = this.relation(sql, name);
      if (!found)
        throw new Error(`a mutation writes to table ${name}, which is not in the list of tables passed to mutate()`);
      return found;
    };
    return {
      ...this.reader(sql),
      insert: async (table, rows) => {
        const target = relation(table);
        const documents = rows.map((row) => newDocument(row, this.tablesByName.get(table)!.number));
        await target.insert(documents);
        for (const { id } of documents) written.push({ table, id, deleted: false });
        return documents;
      },
      async patch(table, changes) {
        await relation(table).replace(changes.map(({ document, fields }) => patchDocument(document, fields)));
        for (const { document } of changes) written.push({ table, id: document.id, deleted: false });
      },
      async remove(table, ids) {
        await relation(table).remove(ids);
        for (const id of ids) written.push({ table, id, deleted: true });
      },
    };
  }

  query<T>(run: (db: DocumentReader) => Promise<T>): Promise<T> {
    return this.locks.shared(() => run(this.reader(this.db.reads)));
  }

  /**
   * Runs a mutation in a transaction.
   * @param tables the tables that it writes; mutations of the same table are serialized
   */
  async mutate<T>(tables: readonly string[], run: (db: DocumentWriter) => Promise<T>): Promise<T> {
    for (;;) {
      await this.ensureTables(tables);
      const done = await this.batches.add(tables, async (db) => {
        // An import may have dropped a table while the mutation was queued. In that case, recreate it and retry.
        return tables.some((name) => !this.tablesByName.has(name)) ? undefined : { result: await run(db) };
      });
      if (done) return done.result;
    }
  }

  async count(table: string): Promise<number> {
    return this.locks.shared(async () => (await this.relation(this.db.reads, table)?.count()) ?? 0);
  }

  /** Returns a page of a table's documents in creation order, or an empty array if the table does not exist. */
  async page(table: string, page: PageRequest): Promise<StoredDocument[]> {
    return this.locks.shared(async () => (await this.relation(this.db.reads, table)?.page(page)) ?? []);
  }

  /** Creates a staged SQL table for a Convex table's new content, which readers do not see until `swap`. */
  stage(name: string): Promise<StagedTable> {
    return this.write(async (sql) => {
      const relation = await this.newRelation(sql);
      await sql.all("INSERT INTO facts VALUES ($1, $2)", [`${STAGED_KEY_PREFIX}${relation}`, name]);
      return { name, relation };
    });
  }

  /** Inserts documents unchanged into a staged table. */
  async fill({ relation }: StagedTable, documents: readonly StoredDocument[]): Promise<void> {
    await this.write((sql) => new DocumentSqlTable(sql, this.db.dialect, relation).insert(documents));
  }

  /** Builds the indexes of a staged table after it has been filled. */
  async finish({ name, relation }: StagedTable): Promise<void> {
    await this.write((sql) => new DocumentSqlTable(sql, this.db.dialect, relation).createIndexes(name));
  }

  /** Inserts documents unchanged into a live table. */
  async append(table: string, documents: readonly StoredDocument[]): Promise<void> {
    await this.ensureTables([table]);
    await this.locks.serialized([table], () => this.write(async (sql) => this.relation(sql, table)!.insert(documents)));
    this.changes.expire();
  }

  /**
   * Atomically replaces live tables with staged ones.
   * @param numbers preferred table numbers, by table name
   * @param remove names of tables to drop
   */
  async swap(
    staged: readonly StagedTable[],
    numbers: ReadonlyMap<string, number>,
    remove: readonly string[],
  ): Promise<void> {
    await this.locks.exclusive(async () => {
      await this.write(async (sql) => {
        const replacedTables = [...staged.map(({ name }) => name), ...remove].flatMap(
          (name) => this.tablesByName.get(name) ?? [],
        );
        for (const { name, relation } of replacedTables) {
          await sql.all(`DROP VIEW IF EXISTS "convex_${name}"`);
          await sql.all("DELETE FROM tables WHERE name = $1", [name]);
          await sql.all("INSERT INTO facts VALUES ($1, $2)", [`${STAGED_KEY_PREFIX}${relation}`, name]);
        }
        const taken = this.tables()
          .filter((table) => !replacedTables.includes(table))
          .map(({ number }) => number);
        for (const { name, relation } of staged) {
          const wanted = numbers.get(name);
          const number =
            wanted !== undefined && !taken.includes(wanted)
              ? wanted
              : this.nextFreeTableNumber(name, [...taken, ...numbers.values()]);
          taken.push(number);
          await this.attachRelation(sql, { name, number, relation });
        }
      });
      this.changes.expire();
      await this.load();
    });
    await this.dropStaged();
  }

  /** Drops the SQL tables that back no Convex table, after any exports that still read them have finished. */
  async dropStaged(): Promise<void> {
    const rows = await this.db.reads.all(`SELECT name FROM facts WHERE name LIKE '${STAGED_KEY_PREFIX}%'`);
    for (const row of rows) {
      const name = row.name as string;
      await this.write(async (sql) => {
        await new DocumentSqlTable(sql, this.db.dialect, Number(name.slice(STAGED_KEY_PREFIX.length))).drop();
        await sql.all("DELETE FROM facts WHERE name = $1", [name]);
      });
    }
  }

  /**
   * Reads a value from `facts`, the double's internal key-value table, which holds data such as export and import
   * states.
   */
  async fact(name: string): Promise<string | undefined> {
    const [row] = await this.db.reads.all("SELECT value FROM facts WHERE name = $1", [name]);
    return row?.value as string | undefined;
  }

  /** Returns the internal key-value entries whose names start with `prefix`. */
  async facts(prefix: string): Promise<{ name: string; value: string }[]> {
    const rows = await this.db.reads.all("SELECT name, value FROM facts WHERE substr(name, 1, $1) = $2 ORDER BY name", [
      prefix.length,
      prefix,
    ]);
    return rows.map((row) => ({ name: row.name as string, value: row.value as string }));
  }

  async setFact(name: string, value: string): Promise<void> {
    await this.write((sql) =>
      sql.all("INSERT INTO facts VALUES ($1, $2) ON CONFLICT (name) DO UPDATE SET value = excluded.value", [
        name,
        value,
      ]),
    );
  }

  async removeFact(name: string): Promise<void> {
    await this.write((sql) => sql.all("DELETE FROM facts WHERE name = $1", [name]));
  }

  /** Calls `run` with a consistent snapshot of all tables. */
  snapshot<T>(
    run: (tables: { table: TableMetadata; documents: () => AsyncIterable<StoredDocument> }[]) => Promise<T>,
  ): Promise<T> {
    return this.db.snapshot((sql) =>
      run(
        this.tables().map((table) => ({
          table,
          documents: () => new DocumentSqlTable(sql, this.db.dialect, table.relation).scan(),
        })),
      ),
    );
  }

  close(): Promise<void> {
    return this.db.close();
  }
}

async function* noDocuments(): AsyncGenerator<StoredDocument> {}
