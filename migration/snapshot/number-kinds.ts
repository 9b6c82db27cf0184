/**
 * Counts the int64 and float values in each field of a table, to detect a snapshot that a JSON tool has rewritten.
 *
 * `convex export` distinguishes the two types only by the decimal point, and writes "uniform" instead of a schema. A
 * JSON tool turns every integral float into an int64 (1.0 becomes 1). That leaves a field with int64s and fractional
 * floats, but no integral float. If all of a field's floats were integral, only `_creationTime`, which is always a
 * float, reveals the rewrite.
 */

/** Limit on tracked fields, which bounds memory when field names are themselves data. */
const MAX_TRACKED_FIELDS = 3_000;
const HASH_TABLE_SLOTS = 8_192;

interface FieldIntAndFloatCounts {
  /** Path of the field, such as "price" or "levels[].size". */
  readonly field: string;
  readonly int64: number;
  /** Number of floats without a fractional part, such as "1.0" or "1e20". */
  readonly wholeFloats: number;
  readonly brokenFloats: number;
}

/**
 * Returns whether a field has int64s and fractional floats but no integral float, which indicates a rewrite by a JSON
 * tool.
 */
export const hasLostFloatDecimalPoints = ({ int64, wholeFloats, brokenFloats }: FieldIntAndFloatCounts): boolean =>
  int64 > 0 && brokenFloats > 0 && wholeFloats === 0;

export class IntAndFloatCounter {
  private readonly hashes = new Int32Array(HASH_TABLE_SLOTS);
  private readonly used = new Uint8Array(HASH_TABLE_SLOTS);
  private readonly counts = [
    new Float64Array(HASH_TABLE_SLOTS),
    new Float64Array(HASH_TABLE_SLOTS),
    new Float64Array(HASH_TABLE_SLOTS),
  ] as const;
  private readonly names = new Map<number, string>();

  /**
   * Counts one int64 value of a document field. The first time that a field is seen, its name is parsed from the line.
   * @param path hash of the field's path
   * @param at offset of the number in `bytes`, where its line starts at `lineStart`
   */
  int64(path: number, bytes: Uint8Array, lineStart: number, at: number): void {
    const slot = this.findOrAddSlot(path, bytes, lineStart, at);
    if (slot !== -1) this.counts[0][slot]++;
  }

  countFloat(path: number, whole: boolean, bytes: Uint8Array, lineStart: number, at: number): void {
    const slot = this.findOrAddSlot(path, bytes, lineStart, at);
    if (slot !== -1) this.counts[whole ? 1 : 2][slot]++;
  }

  all(): FieldIntAndFloatCounts[] {
    return [...this.names].map(([slot, field]) => ({
      field,
      int64: this.counts[0][slot],
      wholeFloats: this.counts[1][slot],
      brokenFloats: this.counts[2][slot],
    }));
  }

  private findOrAddSlot(path: number, bytes: Uint8Array, lineStart: number, at: number): number {
    let slot = path & (HASH_TABLE_SLOTS - 1);
    while (this.used[slot] === 1) {
      if (this.hashes[slot] === path) return slot;
      slot = (slot + 1) & (HASH_TABLE_SLOTS - 1);
    }
    if (this.names.size === MAX_TRACKED_FIELDS) return -1;
    this.used[slot] = 1;
    this.hashes[slot] = path;
    this.names.set(
      slot,
      fieldPathAfterPrefix(Buffer.from(bytes.buffer, bytes.byteOffset + lineStart, at - lineStart).toString("utf8")),
    );
    return slot;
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
