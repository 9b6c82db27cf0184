/**
 * Convex values and two of their encodings: the wire format ({"$integer": base64}) and clean JSON (the response to
 * `format: "json"`). The snapshot notation is in text.ts.
 */

/** A Convex value. `number` represents a float64, and `bigint` an int64. */
export type ConvexValue =
  null | boolean | number | bigint | string | Uint8Array | ConvexValue[] | { [field: string]: ConvexValue | undefined };
export type ConvexObject = { [field: string]: ConvexValue | undefined };

export function isConvexObject(value: unknown): value is ConvexObject {
  return typeof value === "object" && value !== null && !Array.isArray(value) && !(value instanceof Uint8Array);
}

const isSpecialFloat = (n: number) => !Number.isFinite(n) || Object.is(n, -0);

/** Encodes an int64 as base64 of eight little-endian bytes, for $integer and the sync protocol's timestamps. */
export function encodeInt64(value: bigint): string {
  const bytes = Buffer.alloc(8);
  bytes.writeBigInt64LE(value);
  return bytes.toString("base64");
}

export function decodeInt64(encoded: string): bigint {
  const bytes = Buffer.from(encoded, "base64");
  if (bytes.length !== 8)
    throw new Error(
      `$integer: ${JSON.stringify(encoded)} decodes to ${bytes.length} bytes; it must be 8 bytes in base64`,
    );
  return bytes.readBigInt64LE();
}

/** Encodes a float as base64 of eight little-endian bytes, for $float. */
export function encodeFloat(value: number): string {
  const bytes = Buffer.alloc(8);
  bytes.writeDoubleLE(value);
  return bytes.toString("base64");
}

/** Decodes {"$integer"}, {"$float"} and {"$bytes"} objects. Returns any other object unchanged. */
export function unwrapTaggedValue(fields: ConvexObject): ConvexValue {
  const names = Object.keys(fields);
  const content = fields[names[0]];
  if (names.length !== 1 || typeof content !== "string") return fields;
  switch (names[0]) {
    case "$integer":
      return decodeInt64(content);
    case "$float":
      return Buffer.from(content, "base64").readDoubleLE();
    case "$bytes":
      return new Uint8Array(Buffer.from(content, "base64"));
    default:
      return fields;
  }
}

/** Decodes a value from parsed JSON in the wire format. Every plain number is a float. */
export function decodeWireValue(json: unknown): ConvexValue {
  if (Array.isArray(json)) return json.map(decodeWireValue);
  if (typeof json !== "object" || json === null) return json as ConvexValue;
  const fields: ConvexObject = {};
  for (const [name, value] of Object.entries(json)) fields[name] = decodeWireValue(value);
  return unwrapTaggedValue(fields);
}

/** Encodes a value in the wire format, ready for JSON.stringify. */
export function encodeWireValue(value: ConvexValue | undefined): unknown {
  if (typeof value === "bigint") return { $integer: encodeInt64(value) };
  if (typeof value === "number") return isSpecialFloat(value) ? { $float: encodeFloat(value) } : value;
  if (value instanceof Uint8Array) return { $bytes: Buffer.from(value).toString("base64") };
  if (Array.isArray(value)) return value.map(encodeWireValue);
  if (isConvexObject(value))
    return Object.fromEntries(Object.entries(value).map(([name, content]) => [name, encodeWireValue(content)]));
  return value;
}

/**
 * Encodes a value for `format: "json"`, ready for JSON.stringify: an int64 becomes a decimal string, and bytes become
 * base64.
 */
export function encodeUntaggedJson(value: ConvexValue | undefined): unknown {
  if (typeof value === "bigint") return value.toString();
  if (typeof value === "number") return isSpecialFloat(value) && !Object.is(value, -0) ? String(value) : value;
  if (value instanceof Uint8Array) return Buffer.from(value).toString("base64");
  if (Array.isArray(value)) return value.map(encodeUntaggedJson);
  if (isConvexObject(value))
    return Object.fromEntries(Object.entries(value).map(([name, content]) => [name, encodeUntaggedJson(content)]));
  return value;
}
