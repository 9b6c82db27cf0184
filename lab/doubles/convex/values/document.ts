/**
 * Stores each document as the JSON text that it was written or imported with. A mutation reserializes only the fields
 * that it changes.
 */
import { randomBytes } from "node:crypto";
import { canonicalPlaces } from "./canonical";
import { JsonScanner } from "./scanner";
import { fromText, readText, toText, type Notation } from "./text";
import { isFields, type Fields, type Value } from "./value";

export interface StoredDocument {
  readonly id: string;
  /** Creation time in fractional Unix milliseconds, unique within a process. */
  readonly creationTime: number;
  /** The whole document in snapshot notation, including _id and _creationTime. */
  readonly text: string;
}

const BASE32 = "0123456789abcdefghjkmnpqrstvwxyz";
/**
 * Returns a random id in Convex's format (32 characters of Crockford's base 32), but without an embedded table number.
 */
export function newId(): string {
  return Array.from(randomBytes(32), (byte) => BASE32[byte & 31]).join("");
}

let last = 0;
/** Smallest increment that a float64 can represent at the current Unix time in milliseconds. */
const STEP = 2 ** -12;
export function newCreationTime(now = Date.now()): number {
  last = now > last ? now : last + STEP;
  return last;
}

/** Returns the raw JSON text of each top-level field of a document, by name. */
export function members(text: string): Map<string, string> {
  const found = new Map<string, string>();
  const scanner = new JsonScanner(text);
  scanner.members((name) => {
    found.set(name, scanner.raw());
  });
  scanner.end();
  return found;
}

/** Joins raw field texts into a JSON object, sorted by name as in an export. */
function joined(parts: Map<string, string>): string {
  const names = [...parts.keys()].sort();
  return `{${names.map((name) => `${JSON.stringify(name)}:${parts.get(name)!}`).join(",")}}`;
}

export function newDocument(fields: Fields): StoredDocument {
  const [id, creationTime] = [newId(), newCreationTime()];
  return { id, creationTime, text: toText({ ...fields, _creationTime: creationTime, _id: id }) };
}

/**
 * Parses a snapshot line like the real import: non-canonical text is reserialized, and a missing _id or _creationTime
 * is generated.
 * @throws Error if the line is not a valid document
 */
export function importedDocument(line: string, notation: Notation = "uniform"): StoredDocument {
  const places = notation === "uniform" ? canonicalPlaces(line) : undefined;
  if (places?.id && places.creationTime) {
    return identified(fromText(line.slice(...places.id)), fromText(line.slice(...places.creationTime)), line);
  }
  const fields = readText(line, notation);
  if (!isFields(fields)) throw new Error("a document must be an object");
  const wrong = Object.keys(fields).find((name) => name.startsWith("_") && name !== "_id" && name !== "_creationTime");
  if (wrong !== undefined)
    throw new Error(
      `Field name ${wrong} starts with an underscore, which is only allowed for system fields like '_id'.`,
    );
  const { _id = newId(), _creationTime = newCreationTime() } = fields;
  return identified(_id, _creationTime, toText({ ...fields, _id, _creationTime }));
}

function identified(id: unknown, creationTime: unknown, text: string): StoredDocument {
  if (typeof id !== "string")
    throw new Error("InvalidIdError: Provided document ID doesn't match '_id' field, which must be a string");
  // This also rejects an int64, which results when a JSON tool drops the decimal point of a creation time.
  if (typeof creationTime !== "number")
    throw new Error(
      `InvalidCreationTimeError: Provided creation time doesn't match '_creationTime' field ${String(creationTime)}, which must be a float`,
    );
  return { id, creationTime, text };
}

/** Returns the document with the given fields set, or removed if undefined. Other fields keep their exact text. */
export function patched(document: StoredDocument, fields: Fields): StoredDocument {
  const parts = members(document.text);
  for (const [name, value] of Object.entries(fields)) {
    if (name === "_id" || name === "_creationTime") continue;
    if (value === undefined) parts.delete(name);
    else parts.set(name, toText(value));
  }
  return { ...document, text: joined(parts) };
}

export function fieldsOf(document: StoredDocument): Fields {
  return fromText(document.text) as Fields;
}

/** Removes _id and _creationTime, as the app's functions do before they return a row. */
export function stripped(fields: Fields): { [field: string]: Value | undefined } {
  const { _id, _creationTime, ...rest } = fields;
  return rest;
}
