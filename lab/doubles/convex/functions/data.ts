/** Double of the app's data.ts: generic queries and writes on any table. */
import type { DocumentReader, DocumentWriter } from "../store/documents";
import { parseDocumentFields, omitSystemFields, type StoredDocument } from "../values/document";
import { toCanonicalText } from "../values/snapshot-notation";
import { isConvexObject, type ConvexObject, type ConvexValue } from "../values/value";
import { ensureRowId, applyInsertDefaults, applyUpdateDefaults } from "./defaults";
import type { FunctionsByPath } from "./definition";
import {
  extractStringEqualityFilters,
  sortDocuments,
  buildFilterPredicate,
  selectFields,
  paginate,
  type DocumentFilter,
} from "./filters";
import { v } from "./validate";

interface MatchedDocument {
  readonly document: StoredDocument;
  readonly fields: ConvexObject;
}

async function findMatchingDocuments(
  db: DocumentReader,
  table: string,
  filters: readonly DocumentFilter[],
  orFilters: readonly DocumentFilter[] = [],
): Promise<MatchedDocument[]> {
  const passes = buildFilterPredicate(filters, orFilters);
  const found: MatchedDocument[] = [];
  for await (const document of db.scan(table, extractStringEqualityFilters(filters))) {
    const fields = parseDocumentFields(document);
    if (passes(fields)) found.push({ document, fields });
  }
  return found;
}

const payloadToRows = (payload: ConvexValue | undefined) =>
  (Array.isArray(payload) ? payload : [payload]).filter(isConvexObject);
const conflictKey = (row: ConvexObject, fields: readonly string[]) =>
  fields.map((field) => (row[field] === undefined ? "" : toCanonicalText(row[field]))).join("|");

async function upsert(
  db: DocumentWriter,
  table: string,
  rows: readonly ConvexObject[],
  onConflict: readonly string[],
  now: string,
): Promise<ConvexObject[]> {
  const known = new Map<string, MatchedDocument>();
  if (onConflict.length > 0 && rows.length > 0) {
    // Narrow the scan for existing documents by those `onConflict` fields that have the same value in all upserted
    // rows.
    const constant = onConflict.filter((field) =>
      rows.every(
        (row) =>
          row[field] !== undefined && toCanonicalText(row[field]) === toCanonicalText(rows[0][field] as ConvexValue),
      ),
    );
    const filters = constant.map((field) => ({ field, op: "eq", value: rows[0][field] as ConvexValue }));
    for (const found of await findMatchingDocuments(db, table, filters))
      known.set(conflictKey(found.fields, onConflict), found);
  }
  const results: ConvexObject[] = [];
  const changed: { document: StoredDocument; fields: ConvexObject }[] = [];
  const inserted: ConvexObject[] = [];
  for (const row of rows.map(ensureRowId)) {
    const found = onConflict.length > 0 ? known.get(conflictKey(row, onConflict)) : undefined;
    if (found) {
      const fields = applyUpdateDefaults(row, now);
      changed.push({ document: found.document, fields });
      results.push({ ...found.fields, ...fields });
    } else {
      const fields = applyInsertDefaults(table, row, now);
      inserted.push(fields);
      results.push(fields);
    }
  }
  await db.insert(table, inserted);
  // Patch sequentially, so that a second row for the same document applies on top of the first.
  for (const change of changed)
    await db.patch(table, [{ ...change, document: (await db.get(table, change.document.id)) ?? change.document }]);
  return results;
}

const filterValidator = v.object({ field: v.string, op: v.string, value: v.any });

export const GENERIC_TABLE_FUNCTIONS: FunctionsByPath = {
  "data:query": {
    kind: "query",
    args: {
      table: v.string,
      select: v.optional(v.array(v.string)),
      filters: v.array(filterValidator),
      orFilters: v.optional(v.array(filterValidator)),
      order: v.optional(v.object({ field: v.string, direction: v.literal("asc", "desc") })),
      range: v.optional(v.object({ from: v.number, to: v.number })),
      limit: v.optional(v.number),
      includeCount: v.optional(v.boolean),
    },
    async run(db, args) {
      const found = await findMatchingDocuments(
        db,
        args.table as string,
        args.filters as unknown as DocumentFilter[],
        args.orFilters as unknown as DocumentFilter[] | undefined,
      );
      const docs = sortDocuments(
        found.map(({ fields }) => fields),
        args.order as { field: string; direction: "asc" | "desc" } | undefined,
      );
      const page = paginate(
        docs,
        args.range as { from: number; to: number } | undefined,
        args.limit as number | undefined,
      );
      return {
        data: page.map((doc) => selectFields(doc, args.select as string[] | undefined)),
        count: args.includeCount ? docs.length : undefined,
      };
    },
  },
  "data:write": {
    kind: "mutation",
    args: {
      table: v.string,
      action: v.literal("insert", "update", "delete", "upsert"),
      payload: v.optional(v.any),
      filters: v.optional(v.array(filterValidator)),
      onConflict: v.optional(v.array(v.string)),
      select: v.optional(v.array(v.string)),
    },
    tables: (args) => [args.table as string],
    async run(db, args) {
      const table = args.table as string;
      const now = new Date().toISOString();
      const filters = (args.filters ?? []) as unknown as DocumentFilter[];
      let results: ConvexObject[] = [];
      if (args.action === "insert") {
        results = payloadToRows(args.payload).map((row) => applyInsertDefaults(table, { ...row }, now));
        await db.insert(table, results);
      } else if (args.action === "update") {
        const found = await findMatchingDocuments(db, table, filters);
        const fields = applyUpdateDefaults(isConvexObject(args.payload) ? args.payload : {}, now);
        await db.patch(
          table,
          found.map(({ document }) => ({ document, fields })),
        );
        results = found.map((doc) => ({ ...doc.fields, ...fields }));
      } else if (args.action === "delete") {
        const found = await findMatchingDocuments(db, table, filters);
        await db.remove(
          table,
          found.map(({ document }) => document.id),
        );
        results = found.map(({ fields }) => fields);
      } else {
        results = await upsert(db, table, payloadToRows(args.payload), (args.onConflict ?? []) as string[], now);
      }
      return {
        data: results.map((doc) => selectFields(omitSystemFields(doc), args.select as string[] | undefined)),
        count: results.length,
      };
    },
  },
};
