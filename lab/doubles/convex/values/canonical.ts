/**
 * Checks in a single pass whether a snapshot line is canonical, that is, identical to what an export would write. An
 * import stores such a line without parsing and reserializing it.
 */
import { formatFloat, parseSnapshotText, toCanonicalText, validateFieldName } from "./snapshot-notation";

const QUOTE = 34;
const MINUS = 45;
const DOT = 46;
const ZERO = 48;
const NINE = 57;
const BACKSLASH = 92;
const LOWER_E = 101;
/** An integer with at most this many characters always fits an int64. */
const SAFE_INT64_DIGITS = 18;
const NOT_CANONICAL = -1;

/** Offsets of the values of `_id` and `_creationTime` in a document's text. */
interface SystemFieldOffsets {
  id?: readonly [start: number, end: number];
  creationTime?: readonly [start: number, end: number];
}

const isDigit = (code: number) => code >= ZERO && code <= NINE;

/** Returns the offset after the string literal at `at`, or NOT_CANONICAL. */
function scanString(text: string, at: number): number {
  for (let i = at + 1; ; i++) {
    const code = text.charCodeAt(i);
    if (code === QUOTE) return i + 1;
    // Rejects control characters, and also NaN, which `charCodeAt` returns at the end of the text.
    if (!(code > 31)) return NOT_CANONICAL;
    if (code !== BACKSLASH) continue;
    const escaped = text[++i];
    if (escaped === "u") {
      const unit = text.slice(i + 1, i + 5);
      if (!/^00[01][0-9a-f]$/.test(unit) || /^00(?:0[89acd])$/.test(unit)) return NOT_CANONICAL;
      i += 4;
    } else if (escaped === undefined || !'"\\bfnrt'.includes(escaped)) return NOT_CANONICAL;
  }
}

function scanNumber(text: string, at: number): number {
  let end = at;
  let float = false;
  for (; ; end++) {
    const code = text.charCodeAt(end);
    if (isDigit(code) || code === MINUS) continue;
    if (code !== DOT && code !== LOWER_E) break;
    float = true;
  }
  const token = text.slice(at, end);
  if (float) return formatFloat(Number(token)) === token ? end : NOT_CANONICAL;
  if (!/^(?:0|-?[1-9]\d*)$/.test(token)) return NOT_CANONICAL;
  if (token.length <= SAFE_INT64_DIGITS) return end;
  return toCanonicalText(parseSnapshotText(token, "uniform")) === token ? end : NOT_CANONICAL;
}

/**
 * Returns the offset after a {"$bytes":"…"} or {"$float":"…"} value, or NOT_CANONICAL. These are rare, so they are
 * fully parsed.
 */
function scanTaggedValue(text: string, at: number): number {
  const [token] = /^\{"\$(?:bytes|float)":"[A-Za-z0-9+/=]*"\}/.exec(text.slice(at, text.indexOf("}", at) + 1)) ?? [];
  try {
    return token !== undefined && toCanonicalText(parseSnapshotText(token, "uniform")) === token
      ? at + token.length
      : NOT_CANONICAL;
  } catch {
    return NOT_CANONICAL;
  }
}

function scanObject(text: string, at: number, offsets?: SystemFieldOffsets): number {
  if (text[at + 1] === "}") return at + 2;
  let last: string | undefined;
  for (let i = at + 1; ; i++) {
    const end = text.charCodeAt(i) === QUOTE ? scanString(text, i) : NOT_CANONICAL;
    if (end === NOT_CANONICAL) return NOT_CANONICAL;
    const written = text.slice(i + 1, end - 1);
    const name = written.includes("\\") ? (JSON.parse(`"${written}"`) as string) : written;
    if (name.startsWith("$")) return last === undefined ? scanTaggedValue(text, at) : NOT_CANONICAL;
    if ((last !== undefined && name <= last) || validateFieldName(name) !== undefined || text[end] !== ":")
      return NOT_CANONICAL;
    // At a document's top level, only system fields may start with an underscore.
    if (offsets && name.startsWith("_") && name !== "_id" && name !== "_creationTime") return NOT_CANONICAL;
    last = name;
    const after = scanValue(text, end + 1);
    if (after === NOT_CANONICAL) return NOT_CANONICAL;
    if (offsets && name === "_id") offsets.id = [end + 1, after];
    if (offsets && name === "_creationTime") offsets.creationTime = [end + 1, after];
    if (text[after] === "}") return after + 1;
    if (text[after] !== ",") return NOT_CANONICAL;
    i = after;
  }
}

function scanArray(text: string, at: number): number {
  if (text[at + 1] === "]") return at + 2;
  for (let i = at + 1; ; i++) {
    i = scanValue(text, i);
    if (i === NOT_CANONICAL) return NOT_CANONICAL;
    if (text[i] === "]") return i + 1;
    if (text[i] !== ",") return NOT_CANONICAL;
  }
}

function scanValue(text: string, at: number): number {
  const code = text.charCodeAt(at);
  if (code === QUOTE) return scanString(text, at);
  if (isDigit(code) || code === MINUS) return scanNumber(text, at);
  switch (text[at]) {
    case "{":
      return scanObject(text, at);
    case "[":
      return scanArray(text, at);
    default: {
      const word = ["true", "false", "null"].find((candidate) => text.startsWith(candidate, at));
      return word === undefined ? NOT_CANONICAL : at + word.length;
    }
  }
}

/** Returns the offsets of the system fields if the line is a canonical document, otherwise undefined. */
export function scanCanonicalDocument(line: string): SystemFieldOffsets | undefined {
  const offsets: SystemFieldOffsets = {};
  return line.startsWith("{") && scanObject(line, 0, offsets) === line.length ? offsets : undefined;
}
