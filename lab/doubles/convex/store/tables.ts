/**
 * SQL operations on the relation documents_<n>, which holds one Convex table's documents and has the schema's indexes.
 */
import { INDEXES_BY_TABLE } from "../schema";
import type { StoredDocument } from "../values/document";
import type { IndexRange } from "./documents";
import type { SqlDialect, SqlParameter, SqlResultRow, SqlExecutor } from "./sql";

export interface TableMetadata {
  readonly name: string;
  /** Convex's table number. Export and import preserve it. */
  readonly number: number;
  /** Number of the relation that holds the documents: documents_<relation>. */
  readonly relation: number;
}

/** Selects a page of documents in creation order. */
export interface PageRequest {
  readonly order: "asc" | "desc";
  readonly limit: number;
  /** Document after which the page starts. @default the start of the table */
  readonly after?: Pick<StoredDocument, "id" | "creationTime">;
}

/** Documents per query of a scan: enough to amortize the round trip, and few enough to keep memory use constant. */
const SCAN_PAGE_SIZE = 1000;

const quoteSqlString = (text: string) => `'${text.replaceAll("'", "''")}'`;

function rowToDocument(row: SqlResultRow): StoredDocument {
  return { id: row.id as string, creationTime: Number(row.creation_time), text: row.doc as string };
}

export class DocumentSqlTable {
  readonly name: string;
  private readonly columns: string;
  constructor(
    private readonly sql: SqlExecutor,
    private readonly dialect: SqlDialect,
    relation: number,
  ) {
    this.name = `documents_${relation}`;
    this.columns = `id, creation_time, ${dialect.text("doc")} AS doc`;
  }

  private fieldExpression(name: string): string {
    return `((doc->>${quoteSqlString(name)}) ${this.dialect.bytewiseCollation})`;
  }

  async create(): Promise<void> {
    const { json, float } = this.dialect;
    await this.sql.all(
      `CREATE TABLE ${this.name} (id text NOT NULL, creation_time ${float} NOT NULL, doc ${json} NOT NULL)`,
    );
  }

  /**
   * Creates the schema's indexes for `table`, plus indexes on creation time and id. Bulk loading is several times
   * faster before the indexes exist: ids are random, so every row costs a disk read once the id index outgrows memory.
   */
  async createIndexes(table: string): Promise<void> {
    await this.sql.all(`CREATE UNIQUE INDEX ${this.name}_id ON ${this.name} (id)`);
    const indexes = Object.hasOwn(INDEXES_BY_TABLE, table) ? Object.values(INDEXES_BY_TABLE[table]) : [];
    for (const [i, fields] of [...indexes, []].entries()) {
      const keys = fields.map((field) => `${this.fieldExpression(field)} ${this.dialect.indexNullsFirst}`);
      await this.sql.all(
        `CREATE INDEX ${this.name}_${i} ON ${this.name} (${[...keys, "creation_time", "id"].join(", ")})`,
      );
    }
  }

  async drop(): Promise<void> {
    await this.sql.all(`DROP TABLE ${this.name}`);
  }

  async range({ equal, by, order = "asc", limit }: IndexRange): Promise<StoredDocument[]> {
    const params: SqlParameter[] = [];
    const param = (value: string) => `$${params.push(value)}`;
    const conditions = equal.map(([field, value]) =>
      value === null ? `${this.fieldExpression(field)} IS NULL` : `${this.fieldExpression(field)} = ${param(value)}`,
    );
    if (by?.from !== undefined) conditions.push(`${this.fieldExpression(by.field)} >= ${param(by.from)}`);
    if (by?.to !== undefined) conditions.push(`${this.fieldExpression(by.field)} <= ${param(by.to)}`);
    const where = conditions.length > 0 ? ` WHERE ${conditions.join(" AND ")}` : "";
    const direction = order.toUpperCase();
    // Convex sorts a missing field before all values.
    const nulls = order === "asc" ? "NULLS FIRST" : "NULLS LAST";
    const keys = [`creation_time ${direction}`, `id ${direction}`];
    if (by) keys.unshift(`${this.fieldExpression(by.field)} ${direction} ${nulls}`);
    const last = limit === undefined ? "" : ` LIMIT ${Math.max(0, Math.floor(limit))}`;
    const rows = await this.sql.all(
      `SELECT ${this.columns} FROM ${this.name}${where} ORDER BY ${keys.join(", ")}${last}`,
      params,
    );
    return rows.map(rowToDocument);
  }

  /** Yields the matching documents oldest first, fetching one page at a time. */
  async *scan(equal: readonly (readonly [string, string])[] = []): AsyncGenerator<StoredDocument> {
    let after: StoredDocument | undefined;
    for (;;) {
      const params: SqlParameter[] = [];
      const conditions = equal.map(([field, value]) => `${this.fieldExpression(field)} = $${params.push(value)}`);
      if (after)
        conditions.push(`(creation_time, id) > ($${params.push(after.creationTime)}, $${params.push(after.id)})`);
      const where = conditions.length > 0 ? ` WHERE ${conditions.join(" AND ")}` : "";
      const rows = await this.sql.all(
        `SELECT ${this.columns} FROM ${this.name}${where} ORDER BY creation_time, id LIMIT ${SCAN_PAGE_SIZE}`,
        params,
      );
      const page = rows.map(rowToDocument);
      yield* page;
      if (page.length < SCAN_PAGE_SIZE) return;
      after = page[page.length - 1];
    }
  }

  async page({ order, limit, after }: PageRequest): Promise<StoredDocument[]> {
    const where = after ? ` WHERE (creation_time, id) ${order === "asc" ? ">" : "<"} ($1, $2)` : "";
    const direction = order.toUpperCase();
    const rows = await this.sql.all(
      `SELECT ${this.columns} FROM ${this.name}${where} ORDER BY creation_time ${direction}, id ${direction} LIMIT ${Math.max(0, Math.floor(limit))}`,
      after ? [after.creationTime, after.id] : [],
    );
    return rows.map(rowToDocument);
  }

  async get(id: string): Promise<StoredDocument | undefined> {
    const [row] = await this.sql.all(`SELECT ${this.columns} FROM ${this.name} WHERE id = $1`, [id]);
    return row && rowToDocument(row);
  }

  async count(): Promise<number> {
    const [row] = await this.sql.all(`SELECT count(*) AS n FROM ${this.name}`);
    return Number(row.n);
  }

  async insert(documents: readonly StoredDocument[]): Promise<void> {
    if (documents.length === 0) return;
    await this.sql.all(
      `INSERT INTO ${this.name} (id, creation_time, doc) SELECT a, b, c FROM ${this.dialect.expandTriples("$1")} AS new`,
      [serializeDocumentTriples(documents)],
    );
  }

  async replace(documents: readonly StoredDocument[]): Promise<void> {
    if (documents.length === 0) return;
    await this.sql.all(
      `UPDATE ${this.name} SET doc = new.c FROM ${this.dialect.expandTriples("$1")} AS new WHERE id = new.a`,
      [serializeDocumentTriples(documents)],
    );
  }

  async remove(ids: readonly string[]): Promise<void> {
    if (ids.length === 0) return;
    await this.sql.all(`DELETE FROM ${this.name} WHERE id IN (${this.dialect.selectStrings("$1")})`, [
      JSON.stringify(ids),
    ]);
  }
}

function serializeDocumentTriples(documents: readonly StoredDocument[]): string {
  return JSON.stringify(documents.map(({ id, creationTime, text }) => [id, creationTime, text]));
}
