/** Serializes Convex values exactly as `convex export` writes them in a snapshot. */

/** A Convex value. `number` represents float64, and `bigint` represents int64. */
export type DatasetValue =
  | null
  | boolean
  | number
  | bigint
  | string
  | Uint8Array
  | readonly DatasetValue[]
  | { readonly [field: string]: DatasetValue };

export function serializeValue(value: DatasetValue): string {
  if (value === null || typeof value === "boolean") return String(value);
  if (typeof value === "bigint") return value.toString();
  if (typeof value === "number") return serializeFloat(value);
  if (typeof value === "string") return JSON.stringify(value);
  if (value instanceof Uint8Array) return `{"$bytes":"${Buffer.from(value).toString("base64")}"}`;
  if (Array.isArray(value)) return `[${(value as readonly DatasetValue[]).map(serializeValue).join(",")}]`;
  return serializeFields(value as { readonly [field: string]: DatasetValue });
}

/** Serializes an object with its fields sorted by name, as Convex stores them. */
export function serializeFields(fields: { readonly [field: string]: DatasetValue }): string {
  const names = Object.keys(fields).sort();
  let text = "{";
  for (const name of names)
    text += `${text.length > 1 ? "," : ""}${JSON.stringify(name)}:${serializeValue(fields[name])}`;
  return `${text}}`;
}

/**
 * Formats a float like Rust's ryu: always with a decimal point or an exponent. The exponent is used above 16 digits or
 * below 0.00001.
 */
export function serializeFloat(value: number): string {
  if (!Number.isFinite(value)) {
    const bytes = Buffer.alloc(8);
    bytes.writeDoubleLE(value);
    return `{"$float":"${bytes.toString("base64")}"}`;
  }
  if (Object.is(value, -0)) return "-0.0";
  const plain = String(value);
  const size = Math.abs(value);
  if (value === 0 || (size >= 1e-5 && size < 1e16)) {
    // In this range, String() uses no exponent (it does so only below 0.000001), so its digits match those of ryu, the
    // float formatter of `convex export`.
    return plain.includes(".") ? plain : `${plain}.0`;
  }
  return value.toExponential().replace("e+", "e");
}
