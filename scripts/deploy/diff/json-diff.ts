/** Computes the differences between two JSON values. List items are matched by name rather than by index. */
import { isRecord } from "../../command/json";

export interface LeafChange {
  /**
   * Keys from the root to the changed value. A list item's key is its name ("api") or, if it has none, its index ("0").
   */
  readonly path: readonly string[];
  /** The previous value, or undefined if it was absent. */
  readonly before: unknown;
  readonly after: unknown;
  /** Both versions of the object that holds the value. */
  readonly parents?: readonly Readonly<Record<string, unknown>>[];
}

/** Fields that identify a list item in Nomad's job JSON or Prometheus' files, in order of preference. */
const ITEM_NAME_FIELDS = [
  "Name",
  "DestPath",
  "Label",
  "ID",
  "Volume",
  "Source",
  "LTarget",
  "Attribute",
  "target",
  "source",
  "job_name",
] as const;

/**
 * Returns every leaf that differs, sorted by key. A list of strings or numbers counts as one leaf, as does an added or
 * removed object, so that each is reported once.
 */
export function findChangedLeaves(before: unknown, after: unknown, path: readonly string[] = []): LeafChange[] {
  if (isSameJson(before, after)) return [];
  if (Array.isArray(before) && Array.isArray(after) && [...before, ...after].every(isRecord))
    return findChangedLeaves(indexByName(before, after), indexByName(after, before), path);
  if (isRecord(before) && isRecord(after)) {
    const keys = [...new Set([...Object.keys(before), ...Object.keys(after)])].sort();
    return keys
      .flatMap((key) => findChangedLeaves(before[key], after[key], [...path, key]))
      .map((leaf) => ({ parents: [before, after], ...leaf }));
  }
  return [{ path, before, after }];
}

/**
 * Indexes a list's items by name. Omits items that are also in the list `other`, so that an insertion does not appear
 * to change the items after it.
 */
function indexByName(list: readonly Record<string, unknown>[], other: readonly unknown[]): Record<string, unknown> {
  const unmatched = [...other];
  const members = list.filter((member) => {
    const place = unmatched.findIndex((candidate) => isSameJson(candidate, member));
    if (place >= 0) unmatched.splice(place, 1);
    return place < 0;
  });
  const names = members.map((member) => {
    const key = ITEM_NAME_FIELDS.find((candidate) => typeof member[candidate] === "string");
    return String(key === undefined ? list.indexOf(member) : member[key]);
  });
  // Items with the same name, such as two constraints on one attribute, are numbered in order.
  return Object.fromEntries(
    members.map((member, place) => [
      names.filter((name) => name === names[place]).length > 1
        ? `${names[place]} (${names.slice(0, place + 1).filter((name) => name === names[place]).length})`
        : names[place],
      member,
    ]),
  );
}

/** Returns whether two JSON values are deeply equal. Treats null and undefined as equal. */
export function isSameJson(before: unknown, after: unknown): boolean {
  if ((before ?? undefined) === (after ?? undefined)) return true;
  if (Array.isArray(before) && Array.isArray(after))
    return before.length === after.length && before.every((member, place) => isSameJson(member, after[place]));
  if (isRecord(before) && isRecord(after))
    return [...new Set([...Object.keys(before), ...Object.keys(after)])].every((key) =>
      isSameJson(before[key], after[key]),
    );
  return false;
}
