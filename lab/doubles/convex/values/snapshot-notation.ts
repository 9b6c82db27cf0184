/**
 * Serializes and parses values in the real backend's snapshot notation: only the decimal point distinguishes a float
 * from an int64, fields are sorted by name, and floats are formatted as by Rust's ryu.
 */
import { JsonScanner } from "./scanner";
import { encodeFloat, isConvexObject, unwrapTaggedValue, type ConvexObject, type ConvexValue } from "./value";

/** Floats below this magnitude, or at least SMALLEST_WITH_EXPONENT, are written with an exponent. */
const SMALLEST_WITHOUT_EXPONENT = 1e-5;
const SMALLEST_WITH_EXPONENT = 1e16;
const INT64_MIN = -(2n ** 63n);
const INT64_MAX = 2n ** 63n - 1n;
/** Maximum length of a Convex field name, in characters. */
const MAX_NAME_LENGTH = 1024;

/** Formats a finite float as a Convex export does: always with a decimal point or an exponent. */
export function formatFloat(value: number): string {
  if (Object.is(value, -0)) return "-0.0";
  const size = Math.abs(value);
  if (size !== 0 && (size < SMALLEST_WITHOUT_EXPONENT || size >= SMALLEST_WITH_EXPONENT))
    return value.toExponential().replace("e+", "e");
  const text = String(value);
  return text.includes(".") ? text : `${text}.0`;
}

/** Serializes a value to its canonical text, exactly as an export writes it. */
export function toCanonicalText(value: ConvexValue): string {
  if (typeof value === "bigint") return value.toString();
  if (typeof value === "number")
    return Number.isFinite(value) ? formatFloat(value) : `{"$float":"${encodeFloat(value)}"}`;
  if (value instanceof Uint8Array) return `{"$bytes":"${Buffer.from(value).toString("base64")}"}`;
  if (Array.isArray(value)) return `[${value.map(toCanonicalText).join(",")}]`;
  if (isConvexObject(value)) {
    const names = Object.keys(value)
      .filter((name) => value[name] !== undefined)
      .sort();
    return `{${names.map((name) => `${JSON.stringify(name)}:${toCanonicalText(value[name] as ConvexValue)}`).join(",")}}`;
  }
  return JSON.stringify(value);
}

/** Returns an error message if a field name is invalid, otherwise undefined. */
export function validateFieldName(name: string): string | undefined {
  if (name.startsWith("$")) return `Field name ${name} starts with '$', which is reserved.`;
  if (!/^[\x20-\x7e]*$/.test(name))
    return `Field name ${name} has an invalid character: Field names can only contain non-control ASCII characters`;
  return name.length > MAX_NAME_LENGTH
    ? `Field name is too long (${name.length} > maximum ${MAX_NAME_LENGTH})`
    : undefined;
}

/**
 * How numbers and tagged values such as {"$bytes"} are parsed. "uniform" is lossless. "legacy" is the real import's
 * behaviour unless generated_schema.jsonl contains "uniform": every number becomes a float, and a tag is rejected as an
 * invalid field name.
 */
export type SnapshotValueEncoding = "uniform" | "legacy";

/** Parses a number. In "uniform" notation, one without a decimal point or exponent is an int64 if it fits. */
function parseNumber(text: string, notation: SnapshotValueEncoding): number | bigint {
  if (notation === "legacy" || /[.eE]/.test(text) || text === "-0") return Number(text);
  const whole = BigInt(text);
  return whole >= INT64_MIN && whole <= INT64_MAX ? whole : Number(text);
}

function decodeTaggedValue(fields: ConvexObject): ConvexValue {
  const value = unwrapTaggedValue(fields);
  if (value === fields) throw new Error(validateFieldName(Object.keys(fields)[0]));
  if (typeof value === "number" && Number.isFinite(value) && value !== 0)
    throw new Error(`Float64 ${value} should be encoded as a number`);
  return value;
}

function scanValue(scanner: JsonScanner, notation: SnapshotValueEncoding): ConvexValue {
  const scalar = scanner.readScalar();
  if (scalar) return "value" in scalar ? scalar.value : parseNumber(scalar.number, notation);
  if (scanner.isNext("[")) {
    const list: ConvexValue[] = [];
    scanner.scanArray(() => void list.push(scanValue(scanner, notation)));
    return list;
  }
  // Use a null prototype, so that "__proto__" is an ordinary field name.
  const fields = Object.create(null) as ConvexObject;
  let first: string | undefined;
  scanner.scanObject((name) => {
    first ??= name;
    fields[name] = scanValue(scanner, notation);
  });
  if (notation === "uniform" && first?.startsWith("$")) return decodeTaggedValue(fields);
  for (const name of Object.keys(fields)) {
    const wrong = validateFieldName(name);
    if (wrong) throw new Error(wrong);
  }
  return fields;
}

/**
 * Matches text that JSON.parse may misread: integers, tagged values, `__proto__` and surrogate escapes. A false
 * positive only selects the slower parser.
 */
const NEEDS_SCANNER = /(?:^|[:[,])\s*-?\d+\s*(?:$|[,}\]])|"(?:\$|__proto__)|\\u[dD]/;

/** Parses and validates snapshot text, as an import does. @throws Error if the text is invalid */
export function parseSnapshotText(text: string, notation: SnapshotValueEncoding): ConvexValue {
  const scanner = new JsonScanner(text);
  const value = scanValue(scanner, notation);
  scanner.expectEnd();
  return value;
}

/**
 * Parses a value in the exact format of an export. Uses JSON.parse, which is about twenty times faster than
 * `JsonScanner`, unless it would misread the text, as it would an int64.
 */
export function parseCanonicalText(text: string): ConvexValue {
  return NEEDS_SCANNER.test(text) ? parseSnapshotText(text, "uniform") : (JSON.parse(text) as ConvexValue);
}
