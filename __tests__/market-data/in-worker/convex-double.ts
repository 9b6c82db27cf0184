/** The Convex double's functions, on documents in memory. It stays fast with the runs of two days. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import type { FileStorage } from "../../../lab/doubles/convex/functions/definition";
import { findPublicFunction } from "../../../lab/doubles/convex/functions/registry";
import { parseFunctionCall } from "../../../lab/doubles/convex/http/calls";
import type { DocumentWriter, IndexRange } from "../../../lab/doubles/convex/store/documents";
import {
  newDocument,
  parseDocumentFields,
  patchDocument,
  type StoredDocument,
} from "../../../lab/doubles/convex/values/document";
import type { ConvexObject, ConvexValue } from "../../../lab/doubles/convex/values/value";

interface Row {
  document: StoredDocument;
  fields: ConvexObject;
}

const toRow = (document: StoredDocument): Row => ({ document, fields: parseDocumentFields(document) });
const matches = ({ fields }: Row, equal: IndexRange["equal"]): boolean =>
  equal.every(([name, value]) => (fields[name] ?? null) === value);

export class ConvexDouble implements DocumentWriter {
  private readonly tables: Record<string, Row[]>;
  private lastCall: Promise<unknown> = Promise.resolve();

  constructor(private readonly file: string) {
    this.tables = existsSync(file) ? JSON.parse(readFileSync(file, "utf8")) : {};
  }

  save(): void {
    writeFileSync(this.file, JSON.stringify(this.tables));
  }

  /** Returns a table's rows, oldest first. */
  rows(table: string): Row[] {
    return (this.tables[table] ??= []);
  }

  /** Runs one function at a time, as Convex's transactions appear to. The worker stores no files. */
  call(path: string, args: ConvexObject): Promise<ConvexValue> {
    const result = this.lastCall.then(() => {
      const found = findPublicFunction(path);
      if (found.kind === "action") throw new Error(`the simulation has no actions, such as ${path}`);
      return found.run(this, args, {} as FileStorage);
    });
    this.lastCall = result.catch(() => undefined);
    return result;
  }

  /** Answers the body of a POST to /api/query or /api/mutation. */
  async answer(body: string): Promise<Response> {
    const { path, args, encode } = parseFunctionCall(JSON.parse(body));
    return Response.json({ status: "success", value: encode(await this.call(path, args)) });
  }

  /** The worker reads only runs by index, and creates them in the order of their start. */
  async range({ table, equal, by, order, limit = Infinity }: IndexRange): Promise<StoredDocument[]> {
    if (by && by.field !== "started_at") throw new Error(`the simulation has no index on ${table}.${by.field}`);
    const rows = this.rows(table);
    const found: StoredDocument[] = [];
    // Without `by`, the caller looks up an id, which is usually recent.
    for (let at = rows.length - 1; at >= 0 && (found.length < limit || (by && order !== "desc")); at--)
      if (matches(rows[at], equal)) found.push(rows[at].document);
    return order === "desc" ? found : found.reverse().slice(0, limit);
  }

  async *scan(table: string, equal: IndexRange["equal"] = []): AsyncGenerator<StoredDocument> {
    for (const row of this.rows(table).filter((it) => matches(it, equal))) yield row.document;
  }

  async get(table: string, id: string): Promise<StoredDocument | undefined> {
    return this.rows(table).findLast(({ document }) => document.id === id)?.document;
  }

  async insert(table: string, rows: readonly ConvexObject[]): Promise<StoredDocument[]> {
    const documents = rows.map((row) => newDocument(row, 10_001));
    this.rows(table).push(...documents.map(toRow));
    return documents;
  }

  async patch(table: string, changes: readonly Row[]): Promise<void> {
    const rows = this.rows(table);
    for (const { document, fields } of changes)
      rows[rows.findLastIndex((row) => row.document.id === document.id)] = toRow(patchDocument(document, fields));
  }

  async remove(table: string, ids: readonly string[]): Promise<void> {
    this.tables[table] = this.rows(table).filter(({ document }) => !ids.includes(document.id));
  }
}
