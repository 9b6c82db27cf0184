/**
 * Stores each document as the JSON text that it was written or imported with. A mutation reserializes only the fields
 * that it changes.
 */
import { scanCanonicalDocument } from "./canonical";
import { FIRST_TABLE_NUMBER, generateDocumentId } from "./id";
import { JsonScanner } from "./scanner";
import {
  parseCanonicalText,
  parseSnapshotText,
  toCanonicalText,
  type SnapshotValueEncoding,
} from "./snapshot-notation";
import { isConvexObject, type ConvexObject, type ConvexValue } from "./value";

export interface StoredDocument {
  readonly id: string;
  /** Creation time in fractional Unix milliseconds, unique within a process. */
  readonly creationTime: number;
  /** The whole document, including _id and _creationTime, in the JSON format of a Convex export. */
  readonly text: string;
}

let lastCreationTime = 0;
/**
 * Increment that keeps creation times unique within one millisecond: the smallest that a float64 can represent at the
 * current Unix time.
 */
const CREATION_TIME_STEP_MS = 2 ** -12;
export function nextCreationTime(now = Date.now()): number {
  lastCreationTime = now > lastCreationTime ? now : lastCreationTime + CREATION_TIME_STEP_MS;
  return lastCreationTime;
}

/** Returns the raw JSON text of each top-level field of a document, by name. */
function splitRawFields(text: string): Map<string, string> {
  const found = new Map<string, string>();
  const scanner = new JsonScanner(text);
  scanner.scanObject((name) => {
    found.set(name, scanner.readRawValue());
  });
  scanner.expectEnd();
  return found;
}

/** Joins raw field texts into a JSON object, sorted by name as in an export. */
function joinRawFields(parts: Map<string, string>): string {
  const names = [...parts.keys()].sort();
  return `{${names.map((name) => `${JSON.stringify(name)}:${parts.get(name)!}`).join(",")}}`;
}

export function newDocument(fields: ConvexObject, tableNumber: number): StoredDocument {
  const [id, creationTime] = [generateDocumentId(tableNumber), nextCreationTime()];
  return { id, creationTime, text: toCanonicalText({ ...fields, _creationTime: creationTime, _id: id }) };
}

/**
 * Parses a snapshot line like the real import: non-canonical text is reserialized, and a missing _id or _creationTime
 * is generated.
 * @throws Error if the line is not a valid document
 */
export function parseImportedDocument(
  line: string,
  notation: SnapshotValueEncoding = "uniform",
  tableNumber = FIRST_TABLE_NUMBER,
): StoredDocument {
  const offsets = notation === "uniform" ? scanCanonicalDocument(line) : undefined;
  if (offsets?.id && offsets.creationTime) {
    return validateSystemFields(
      parseCanonicalText(line.slice(...offsets.id)),
      parseCanonicalText(line.slice(...offsets.creationTime)),
      line,
    );
  }
  const fields = parseSnapshotText(line, notation);
  if (!isConvexObject(fields)) throw new Error("a document must be an object");
  const wrong = Object.keys(fields).find((name) => name.startsWith("_") && name !== "_id" && name !== "_creationTime");
  if (wrong !== undefined)
    throw new Error(
      `Field name ${wrong} starts with an underscore, which is only allowed for system fields like '_id'.`,
    );
  const { _id = generateDocumentId(tableNumber), _creationTime = nextCreationTime() } = fields;
  return validateSystemFields(_id, _creationTime, toCanonicalText({ ...fields, _id, _creationTime }));
}

function validateSystemFields(id: unknown, creationTime: unknown, text: string): StoredDocument {
  if (typeof id !== "string")
    throw new Error("InvalidIdError: Provided document ID doesn't match '_id' field, which must be a string");
  // This also rejects a creation time that was parsed as an int64, as happens after a JSON tool has dropped its decimal
  // point.
  if (typeof creationTime !== "number")
    throw new Error(
      `InvalidCreationTimeError: Provided creation time doesn't match '_creationTime' field ${String(creationTime)}, which must be a float`,
    );
  return { id, creationTime, text };
}

/** Returns the document with the given fields set, or removed if undefined. Other fields keep their exact text. */
export function patchDocument(document: StoredDocument, fields: ConvexObject): StoredDocument {
  const parts = splitRawFields(document.text);
  for (const [name, value] of Object.entries(fields)) {
    if (name === "_id" || name === "_creationTime") continue;
    if (value === undefined) parts.delete(name);
    else parts.set(name, toCanonicalText(value));
  }
  return { ...document, text: joinRawFields(parts) };
}

export function parseDocumentFields(document: StoredDocument): ConvexObject {
  return parseCanonicalText(document.text) as ConvexObject;
}

/** Removes _id and _creationTime, as the app's functions do before they return a row. */
export function omitSystemFields(fields: ConvexObject): { [field: string]: ConvexValue | undefined } {
  const { _id, _creationTime, ...rest } = fields;
  return rest;
}
