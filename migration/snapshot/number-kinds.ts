/**
 * Counts the int64 and float values in each field of a table, to detect a snapshot that a JSON tool has rewritten.
 *
 * `convex export` distinguishes the two types only by the decimal point, and writes "uniform" instead of a schema. A
 * JSON tool turns every integral float into an int64 (1.0 becomes 1). That leaves a field with int64s and fractional
 * floats, but no integral float. If all of a field's floats were integral, only `_creationTime`, which is always a
 * float, reveals the rewrite.
 */
import { groupBy } from "../../scripts/command/collections";

/** Limit on tracked fields, which bounds memory when field names are themselves data. */
const MAX_TRACKED_FIELDS = 3_000;

export interface FieldIntAndFloatCounts {
  /** Path of the field, such as "price" or "levels[].size". */
  readonly field: string;
  int64: number;
  /** Number of floats without a fractional part, such as "1.0" or "1e20". */
  wholeFloats: number;
  brokenFloats: number;
}

/**
 * Returns whether a field has int64s and fractional floats but no integral float, which indicates a rewrite by a JSON
 * tool.
 */
export const hasLostFloatDecimalPoints = ({ int64, wholeFloats, brokenFloats }: FieldIntAndFloatCounts): boolean =>
  int64 > 0 && brokenFloats > 0 && wholeFloats === 0;

/** Merges the per-field counts of several checkers. */
export function mergeIntAndFloatCounts(
  counts: readonly (readonly FieldIntAndFloatCounts[])[],
): FieldIntAndFloatCounts[] {
  return [...groupBy(counts.flat(), ({ field }) => field)].map(([field, parts]) => {
    const sum = (kind: Exclude<keyof FieldIntAndFloatCounts, "field">): number =>
      parts.reduce((n, part) => n + part[kind], 0);
    return { field, int64: sum("int64"), wholeFloats: sum("wholeFloats"), brokenFloats: sum("brokenFloats") };
  });
}

export class IntAndFloatCounter {
  private readonly countsByPath = new Map<number, FieldIntAndFloatCounts>();

  /**
   * Counts one number of a document field. The first time that a field is seen, its name is parsed from the line.
   * @param path hash of the field's path
   * @param at offset of the number in `bytes`, where its line starts at `lineStart`
   */
  count(
    kind: Exclude<keyof FieldIntAndFloatCounts, "field">,
    path: number,
    bytes: Uint8Array,
    lineStart: number,
    at: number,
  ): void {
    let counts = this.countsByPath.get(path);
    if (counts === undefined) {
      if (this.countsByPath.size === MAX_TRACKED_FIELDS) return;
      const field = fieldPathAfterPrefix(Buffer.from(bytes.subarray(lineStart, at)).toString("utf8"));
      counts = { field, int64: 0, wholeFloats: 0, brokenFloats: 0 };
      this.countsByPath.set(path, counts);
    }
    counts[kind]++;
  }

  all(): FieldIntAndFloatCounts[] {
    return [...this.countsByPath.values()];
  }
}

/** Given a document's JSON text up to a value, returns that value's field path, such as "levels[].size". */
function fieldPathAfterPrefix(beginning: string): string {
  const path: string[] = [];
  let key = "";
  let expectsKey = false;
  for (const [token] of beginning.matchAll(/"(?:[^"\\]|\\.)*"|[{}[\],:]/gs)) {
    if (token === "{") {
      path.push("");
      expectsKey = true;
    } else if (token === "[") {
      path.push("[]");
      expectsKey = false;
    } else if (token === "}" || token === "]") {
      path.pop();
      expectsKey = false;
    } else if (token === ",") expectsKey = path.at(-1) !== "[]";
    else if (token === ":") {
      path[path.length - 1] = key;
      expectsKey = false;
    } else if (expectsKey) key = JSON.parse(token) as string;
  }
  return path.reduce((text, part) => (part === "[]" ? `${text}[]` : text === "" ? part : `${text}.${part}`), "");
}
