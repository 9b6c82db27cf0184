/** Filtering, sorting and pagination, as in the app's data.ts. */
import { compareValues } from "../values/order";
import { omitSystemFields } from "../values/document";
import type { ConvexObject, ConvexValue } from "../values/value";

export interface DocumentFilter {
  readonly field: string;
  readonly op: string;
  readonly value: ConvexValue;
}

const isNil = (value: ConvexValue | undefined): value is null | undefined => value === null || value === undefined;

function matchesILike(value: ConvexValue | undefined, pattern: string): boolean {
  const text = String(value ?? "").toLowerCase();
  const lower = pattern.toLowerCase();
  const [starts, ends] = [lower.startsWith("%"), lower.endsWith("%")];
  const core = lower.replace(/^%/, "").replace(/%$/, "");
  if (starts && ends) return text.includes(core);
  if (starts) return text.endsWith(core);
  return ends ? text.startsWith(core) : text === core;
}

/**
 * Evaluates a filter with JavaScript's comparison operators, as the app does for filters that Convex cannot evaluate.
 */
function matchesInCode(doc: ConvexObject, { field, op, value }: DocumentFilter): boolean {
  const content = doc[field];
  switch (op) {
    case "eq":
      return content === value;
    case "in":
      return Array.isArray(value) && value.some((item) => item === content);
    case "gte":
      return !isNil(content) && !isNil(value) && content >= value;
    case "lte":
      return !isNil(content) && !isNil(value) && content <= value;
    case "ilike":
      return typeof value === "string" && matchesILike(content, value);
    case "is":
      return isNil(value) ? isNil(content) : content === value;
    default:
      return false;
  }
}

/** Evaluates a filter like Convex's query filters, which the app prefers. A missing field sorts before every value. */
function matchesInDatabase(doc: ConvexObject, { field, op, value }: DocumentFilter): boolean {
  const content = doc[field];
  switch (op) {
    case "eq":
    case "is":
      return compareValues(content, value) === 0;
    case "in":
      return (value as ConvexValue[]).some((item) => compareValues(content, item) === 0);
    case "gte":
      return compareValues(content, value) >= 0;
    default:
      return compareValues(content, value) <= 0;
  }
}

function canPushDown({ op, value }: DocumentFilter): boolean {
  return ["eq", "gte", "lte", "is"].includes(op) || (op === "in" && Array.isArray(value) && value.length > 0);
}

/** Returns a predicate that requires all of `filters` and, if there are any, at least one of `orFilters`. */
export function buildFilterPredicate(
  filters: readonly DocumentFilter[],
  orFilters: readonly DocumentFilter[] = [],
): (doc: ConvexObject) => boolean {
  if (orFilters.length === 0 && filters.every(canPushDown))
    return (doc) => filters.every((filter) => matchesInDatabase(doc, filter));
  return (doc) =>
    filters.every((filter) => matchesInCode(doc, filter)) &&
    (orFilters.length === 0 || orFilters.some((filter) => matchesInCode(doc, filter)));
}

/** Returns the string equality filters as [field, value] pairs, which the store can use to narrow a scan. */
export function extractStringEqualityFilters(filters: readonly DocumentFilter[]): [string, string][] {
  return filters.flatMap(({ field, op, value }) =>
    op === "eq" && typeof value === "string" ? [[field, value] as [string, string]] : [],
  );
}

export function sortDocuments(
  docs: readonly ConvexObject[],
  order?: { field: string; direction: "asc" | "desc" },
): ConvexObject[] {
  if (!order) return [...docs];
  const direction = order.direction === "desc" ? -1 : 1;
  return [...docs].sort((a, b) => {
    const [left, right] = [a[order.field], b[order.field]];
    if (left === right) return 0;
    if (isNil(left)) return direction;
    if (isNil(right)) return -direction;
    return left > right ? direction : -direction;
  });
}

export function paginate(
  docs: readonly ConvexObject[],
  range?: { from: number; to: number },
  limit?: number,
): readonly ConvexObject[] {
  if (range) {
    const start = Math.max(0, range.from);
    return docs.slice(start, Math.max(start, range.to + 1));
  }
  return limit === undefined ? docs : docs.slice(0, Math.max(0, limit));
}

export function selectFields(doc: ConvexObject, select?: readonly string[]): ConvexObject {
  if (!select || select.length === 0) return omitSystemFields(doc);
  return Object.fromEntries(select.map((field) => [field, doc[field]]));
}
