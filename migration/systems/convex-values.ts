/**
 * Parses Convex values from exports and from the API into one comparable form: int64 as bigint, float as number, and
 * bytes as ArrayBuffer. JSON.parse alone would not distinguish 1.0 from 1.
 */
import { isArrayBuffer } from "node:util/types";
import { jsonToConvex, type Value } from "convex/values";
import type { ConvexDocument } from "../../scripts/systems/convex/instance";

/** Matches a JSON string, or a number outside a string. */
const STRING_OR_NUMBER_PATTERN = /"(?:[^"\\]|\\.)*"|-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?/g;
/**
 * Key of the wrapper object that preserves a number's source text. It cannot collide with data, because Convex forbids
 * field names that start with "$".
 */
const NUMBER_WRAPPER_KEY = "$gvfx";
const INT64_RANGE = { min: -(2n ** 63n), max: 2n ** 63n - 1n };

/**
 * Parses one line of an export's documents.jsonl.
 * @throws SyntaxError when the line is not a JSON object
 */
export function parseExportedDocument(line: string): ConvexDocument {
  const marked = line.replace(STRING_OR_NUMBER_PATTERN, (token) =>
    token.startsWith('"') ? token : `{"${NUMBER_WRAPPER_KEY}":"${token}"}`,
  );
  const parsed: unknown = JSON.parse(marked);
  if (parsed === null || typeof parsed !== "object" || Array.isArray(parsed) || NUMBER_WRAPPER_KEY in parsed)
    throw new SyntaxError("the line is not a JSON object");
  return decodeValue(parsed) as ConvexDocument;
}

function decodeValue(value: unknown): Value {
  if (value === null || typeof value !== "object") return value as Value;
  if (Array.isArray(value)) return value.map(decodeValue);
  const entries = Object.entries(value);
  const [[key, content] = []] = entries;
  if (entries.length === 1 && key === NUMBER_WRAPPER_KEY) return parseNumber(content as string);
  // Exports encode bytes and special floats the same way as the API.
  if (entries.length === 1 && (key === "$bytes" || key === "$float"))
    return jsonToConvex(value as Parameters<typeof jsonToConvex>[0]);
  return Object.fromEntries(entries.map(([name, field]) => [name, decodeValue(field)]));
}

/**
 * Parses a number as Convex's import does: an int64 if it has no decimal point or exponent, except that -0 and
 * out-of-range integers are floats.
 */
function parseNumber(text: string): Value {
  if (!/^-?\d+$/.test(text) || text === "-0") return Number(text);
  const integer = BigInt(text);
  return integer < INT64_RANGE.min || integer > INT64_RANGE.max ? Number(text) : integer;
}

/**
 * Whether two values are equal in Convex: types must match, -0 differs from 0, NaN equals NaN, and an absent field
 * differs from null.
 */
export function isSameConvexValue(left: Value | undefined, right: Value | undefined): boolean {
  if (Object.is(left, right)) return true;
  if (isArrayBuffer(left) || isArrayBuffer(right))
    return isArrayBuffer(left) && isArrayBuffer(right) && Buffer.from(left).equals(Buffer.from(right));
  if (Array.isArray(left) || Array.isArray(right))
    return (
      Array.isArray(left) &&
      Array.isArray(right) &&
      left.length === right.length &&
      left.every((item, i) => isSameConvexValue(item, right[i]))
    );
  if (typeof left !== "object" || typeof right !== "object" || left === null || right === null) return false;
  const [ours, theirs] = [left as ConvexDocument, right as ConvexDocument];
  const keys = Object.keys(ours);
  return (
    keys.length === Object.keys(theirs).length &&
    keys.every((key) => Object.hasOwn(theirs, key) && isSameConvexValue(ours[key], theirs[key]))
  );
}

/** Names of the fields in which two documents differ, sorted. */
export function listDifferingFields(left: ConvexDocument, right: ConvexDocument): string[] {
  return [...new Set([...Object.keys(left), ...Object.keys(right)])]
    .filter((name) => !isSameConvexValue(left[name], right[name]))
    .sort();
}
