/** Documents in memory, behind the interface that the double's functions write to. */
import type { IndexRange, DocumentWriter } from "../../../../lab/doubles/convex/store/documents";
import {
  parseDocumentFields,
  newDocument,
  patchDocument,
  type StoredDocument,
} from "../../../../lab/doubles/convex/values/document";
import type { ConvexObject, ConvexValue } from "../../../../lab/doubles/convex/values/value";
import { findPublicFunction } from "../../../../lab/doubles/convex/functions/registry";
import { validateArguments } from "../../../../lab/doubles/convex/functions/validate";
import type { FileStorage } from "../../../../lab/doubles/convex/functions/definition";

const noFiles: FileStorage = {
  store: async () => "stored",
  url: async (_db, storageId) => `http://files/${storageId}`,
  remove: async () => undefined,
  uploadUrl: () => "http://upload",
};

export class MemoryStore implements DocumentWriter {
  readonly tables = new Map<string, StoredDocument[]>();

  private of(table: string): StoredDocument[] {
    const documents = this.tables.get(table) ?? [];
    this.tables.set(table, documents);
    return documents;
  }

  async range({ table, equal, by, order, limit }: IndexRange): Promise<StoredDocument[]> {
    const field = (document: StoredDocument, name: string) =>
      (parseDocumentFields(document)[name] ?? null) as string | null;
    const found = this.of(table)
      .filter((document) => equal.every(([name, value]) => field(document, name) === value))
      .filter((document) => by?.from === undefined || field(document, by.field)! >= by.from)
      .filter((document) => by?.to === undefined || field(document, by.field)! <= by.to);
    const key = (document: StoredDocument) =>
      [by ? (field(document, by.field) ?? "") : "", String(document.creationTime).padStart(30)].join("\0");
    found.sort((a, b) => (key(a) < key(b) ? -1 : 1));
    if (order === "desc") found.reverse();
    return found.slice(0, limit);
  }

  async *scan(table: string): AsyncGenerator<StoredDocument> {
    yield* [...this.of(table)];
  }

  async get(table: string, id: string): Promise<StoredDocument | undefined> {
    return this.of(table).find((document) => document.id === id);
  }

  async insert(table: string, rows: readonly ConvexObject[]): Promise<StoredDocument[]> {
    const documents = rows.map((row) => newDocument(row, 10_001));
    this.of(table).push(...documents);
    return documents;
  }

  async patch(table: string, changes: readonly { document: StoredDocument; fields: ConvexObject }[]): Promise<void> {
    for (const { document, fields } of changes)
      this.tables.set(
        table,
        this.of(table).map((present) => (present.id === document.id ? patchDocument(document, fields) : present)),
      );
  }

  async remove(table: string, ids: readonly string[]): Promise<void> {
    this.tables.set(
      table,
      this.of(table).filter(({ id }) => !ids.includes(id)),
    );
  }

  /** Runs a public function as the backend does, arguments checked. */
  async call(path: string, args: ConvexObject = {}): Promise<ConvexValue> {
    const found = findPublicFunction(path);
    validateArguments(args, found.args);
    if (found.kind === "action") return found.run(noFiles, args);
    return found.run(this, args, noFiles);
  }

  rows(table: string): ConvexObject[] {
    return this.of(table).map(parseDocumentFields);
  }
}
