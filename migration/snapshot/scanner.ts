/**
 * Scans one line of documents.jsonl without building objects. It checks that the line is one JSON object in the
 * notation of `convex export`, locates its `_id`, and classifies each number. JSON.parse cannot distinguish 1 (an
 * int64) from 1.0 (a float), and adding a tokenizer to it more than doubles the time of a validation.
 */
import { isUtf8 } from "node:buffer";
import { IntAndFloatCounter } from "./number-kinds";
import { validateConvexEncodedValue } from "./special-values";

const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const [COMMA, COLON, MINUS, PLUS, DOT, ZERO, NINE] = [0x2c, 0x3a, 0x2d, 0x2b, 0x2e, 0x30, 0x39];
const [OPEN_OBJECT, CLOSE_OBJECT, OPEN_ARRAY, CLOSE_ARRAY] = [0x7b, 0x7d, 0x5b, 0x5d];
const [SPACE, TAB, RETURN, NEWLINE, DOLLAR, UNDERSCORE] = [0x20, 0x09, 0x0d, 0x0a, 0x24, 0x5f];
const [LOWER_E, UPPER_E, LOWER_U] = [0x65, 0x45, 0x75];

/** Maximum nesting depth of serde_json, the parser that Convex's import uses. */
const MAX_NESTING_DEPTH = 127;
const OBJECT = 1;
const ARRAY = 2;

/**
 * Lookup table of the bytes that need no escape in a JSON string: all except control characters, the quote and the
 * backslash.
 */
const IS_PLAIN_STRING_BYTE = Uint8Array.from({ length: 256 }, (_, byte) =>
  Number(byte >= 0x20 && byte !== QUOTE && byte !== BACKSLASH),
);
const IS_SIMPLE_ESCAPE = Uint8Array.from({ length: 256 }, (_, byte) =>
  Number('"\\/bfnrt'.includes(String.fromCharCode(byte))),
);
const HEX_DIGIT_VALUES = Uint8Array.from({ length: 256 }, (_, byte) =>
  /^[0-9a-f]$/i.test(String.fromCharCode(byte)) ? parseInt(String.fromCharCode(byte), 16) : 255,
);
const LITERALS = [Buffer.from("true"), Buffer.from("false"), Buffer.from("null")];
const ID_FIELD = Buffer.from("_id");
const CREATION_TIME_FIELD = Buffer.from("_creationTime");

const [FNV_BASE, FNV_PRIME, ARRAY_PATH_SALT] = [0x811c9dc5 | 0, 0x01000193, 0x5bd1e995];

/**
 * The type of a numeric field. In `convex export`, a float always has a decimal point or an exponent, and an int64 has
 * neither.
 */
type NumberKind = "missing" | "int64" | "float" | "other";

export class DocumentScanner {
  /** Buffer offset of the `_id` value's first character, or -1 if the line has no string `_id`. */
  idStart = -1;
  idEnd = -1;
  creationTime: NumberKind = "missing";
  /** Description of the line's error. Empty if `scan` returned true. */
  problem = "";
  /** Column of the error, starting at 1. */
  column = 0;
  readonly numbers = new IntAndFloatCounter();

  private readonly kinds = new Uint8Array(MAX_NESTING_DEPTH + 2);
  private readonly paths = new Int32Array(MAX_NESTING_DEPTH + 2);
  private bytes: Uint8Array = LITERALS[0];
  private at = 0;
  private hasNonAscii = false;

  /**
   * Scans one line, and returns whether it is a valid document.
   * @param bytes must have a newline at `end`
   */
  scan(bytes: Buffer, start: number, end: number): boolean {
    [this.bytes, this.at, this.hasNonAscii, this.problem] = [bytes, start, false, ""];
    [this.idStart, this.idEnd, this.creationTime] = [-1, -1, "missing"];
    if (!this.scanDocument(start, end)) {
      this.column = this.at - start + 1;
      return false;
    }
    if (this.hasNonAscii && !isUtf8(bytes.subarray(start, end))) return this.fail("it is not UTF-8 text", start);
    return true;
  }

  private fail(problem: string, at = this.at): false {
    this.problem = problem;
    this.at = at;
    return false;
  }

  private scanDocument(start: number, end: number): boolean {
    const { bytes, kinds, paths } = this;
    let depth = 0;
    let path: number = FNV_BASE;
    this.skipWhitespace();
    if (bytes[this.at] !== OPEN_OBJECT)
      return this.fail(this.at >= end ? "the line is empty" : "it is not a JSON object");
    this.at++;
    kinds[depth] = OBJECT;
    paths[depth] = path;
    let first = true;
    for (;;) {
      // Each iteration starts inside an object or array, before its next member or its closing bracket.
      this.skipWhitespace();
      let byte = bytes[this.at];
      const object = kinds[depth] === OBJECT;
      if (byte === (object ? CLOSE_OBJECT : CLOSE_ARRAY)) {
        // Accept the closing bracket without checking for a trailing comma, which scanSeparator has already rejected.
        this.at++;
        if (depth === 0) break;
        depth--;
        if (!this.scanSeparator(kinds[depth])) return false;
        first = false;
        continue;
      }
      if (object) {
        const keyStart = this.at + 1;
        if (byte !== QUOTE)
          return this.fail(
            this.at >= end
              ? "the line ends inside of the object"
              : `a field's name in quotes is expected, not ${describeByte(byte)}`,
          );
        if (!this.scanString()) return false;
        const keyEnd = this.at - 1;
        let hash = paths[depth];
        for (let i = keyStart; i < keyEnd; i++) hash = Math.imul(hash ^ bytes[i], FNV_PRIME);
        path = Math.imul(hash ^ 0xff, FNV_PRIME);
        this.skipWhitespace();
        if (bytes[this.at] !== COLON)
          return this.fail(
            this.at >= end
              ? "the line ends inside of the object"
              : `a colon is expected, not ${describeByte(bytes[this.at])}`,
          );
        this.at++;
        this.skipWhitespace();
        byte = bytes[this.at];
        if (bytes[keyStart] === DOLLAR && keyEnd > keyStart) {
          const problem = first
            ? validateConvexEncodedValue(bytes, keyStart, keyEnd, this.at)
            : "a field's name begins with $, which is reserved for Convex's own notation";
          if (problem !== undefined) return this.fail(problem, keyStart);
        } else if (depth === 0 && bytes[keyStart] === UNDERSCORE) {
          if (bytesEqual(bytes, keyStart, keyEnd, ID_FIELD)) {
            if (this.idStart !== -1) return this.fail("it has two fields _id", keyStart);
            if (byte !== QUOTE) return this.fail("its _id is not a string");
            this.idStart = this.at + 1;
            if (!this.scanString()) return false;
            this.idEnd = this.at - 1;
            if (!this.scanSeparator(OBJECT)) return false;
            first = false;
            continue;
          }
          if (bytesEqual(bytes, keyStart, keyEnd, CREATION_TIME_FIELD)) {
            if (this.creationTime !== "missing") return this.fail("it has two fields _creationTime", keyStart);
            if (byte === MINUS || (byte >= ZERO && byte <= NINE)) {
              const kind = this.scanNumber(path, start);
              if (kind === undefined) return false;
              this.creationTime = kind;
              if (!this.scanSeparator(OBJECT)) return false;
              first = false;
              continue;
            }
            this.creationTime = "other";
          }
        }
      } else {
        path = Math.imul(paths[depth] ^ ARRAY_PATH_SALT, FNV_PRIME);
      }
      first = false;
      if (byte === QUOTE) {
        if (!this.scanString()) return false;
      } else if (byte === MINUS || (byte >= ZERO && byte <= NINE)) {
        if (this.scanNumber(path, start) === undefined) return false;
      } else if (byte === OPEN_OBJECT || byte === OPEN_ARRAY) {
        if (depth === MAX_NESTING_DEPTH)
          return this.fail(`it is nested deeper than ${MAX_NESTING_DEPTH} levels, which the import refuses`);
        kinds[++depth] = byte === OPEN_OBJECT ? OBJECT : ARRAY;
        paths[depth] = path;
        this.at++;
        first = true;
        continue;
      } else {
        const literal = LITERALS.find((word) => bytesEqual(bytes, this.at, this.at + word.length, word));
        if (literal === undefined)
          return this.fail(
            this.at >= end ? "the line ends inside of the object" : `a value is expected, not ${describeByte(byte)}`,
          );
        this.at += literal.length;
      }
      if (!this.scanSeparator(kinds[depth])) return false;
    }
    this.skipWhitespace();
    return this.at >= end || this.fail("text follows the object");
  }

  private skipWhitespace(): void {
    const { bytes } = this;
    let { at } = this;
    for (let byte = bytes[at]; byte === SPACE || byte === TAB || byte === RETURN; byte = bytes[at]) at++;
    this.at = at;
  }

  /** Checks what follows a value. Consumes a comma, but leaves a closing bracket unread. */
  private scanSeparator(kind: number): boolean {
    this.skipWhitespace();
    const { bytes } = this;
    const close = kind === OBJECT ? CLOSE_OBJECT : CLOSE_ARRAY;
    if (bytes[this.at] === COMMA) {
      this.at++;
      this.skipWhitespace();
      return bytes[this.at] !== close || this.fail("the object or list has a trailing comma");
    }
    return (
      bytes[this.at] === close ||
      this.fail(
        bytes[this.at] === NEWLINE
          ? "the line ends inside of the object"
          : `a comma or the end of the ${kind === OBJECT ? "object" : "list"} is expected, not ${describeByte(bytes[this.at])}`,
      )
    );
  }

  /** Consumes and validates a JSON string, including both quotes. */
  private scanString(): boolean {
    const { bytes } = this;
    let at = this.at + 1;
    let high = 0;
    for (;;) {
      let byte = bytes[at];
      while (IS_PLAIN_STRING_BYTE[byte] === 1) {
        high |= byte;
        byte = bytes[++at];
      }
      if (byte === QUOTE) break;
      if (byte !== BACKSLASH)
        return this.fail(
          byte === NEWLINE ? "the line ends inside of a string" : "a string contains a control character",
          at,
        );
      byte = bytes[at + 1];
      if (IS_SIMPLE_ESCAPE[byte] === 1) at += 2;
      else if (byte === LOWER_U) {
        const unit = this.parseCodeUnit(at + 2);
        if (unit === -1) return this.fail("a \\u in a string is not followed by four hexadecimal digits", at);
        at += 6;
        if (unit >= 0xdc00 && unit <= 0xdfff)
          return this.fail("a string contains an unpaired low surrogate, which Convex does not allow", at - 6);
        if (unit >= 0xd800 && unit <= 0xdbff) {
          const second = bytes[at] === BACKSLASH && bytes[at + 1] === LOWER_U ? this.parseCodeUnit(at + 2) : -1;
          if (second < 0xdc00 || second > 0xdfff)
            return this.fail("a string contains an unpaired high surrogate, which Convex does not allow", at - 6);
          at += 6;
        }
      } else return this.fail("a string contains an invalid escape sequence", at);
    }
    if (high >= 0x80) this.hasNonAscii = true;
    this.at = at + 1;
    return true;
  }

  private parseCodeUnit(at: number): number {
    const { bytes } = this;
    const [a, b, c, d] = [
      HEX_DIGIT_VALUES[bytes[at]],
      HEX_DIGIT_VALUES[bytes[at + 1]],
      HEX_DIGIT_VALUES[bytes[at + 2]],
      HEX_DIGIT_VALUES[bytes[at + 3]],
    ];
    return (a | b | c | d) > 15 ? -1 : (a << 12) | (b << 8) | (c << 4) | d;
  }

  /**
   * Consumes a number, counts it, and returns its type. Returns undefined if it is malformed or not in an export's
   * notation.
   */
  private scanNumber(path: number, lineStart: number): "int64" | "float" | undefined {
    const { bytes } = this;
    const start = this.at;
    let at = start;
    const bad = (what: string): undefined => void this.fail(what, start);
    if (bytes[at] === MINUS) at++;
    const digits = at;
    while (bytes[at] >= ZERO && bytes[at] <= NINE) at++;
    const length = at - digits;
    if (length === 0 || (length > 1 && bytes[digits] === ZERO)) return bad("a number is not valid JSON");
    if (bytes[at] !== DOT && bytes[at] !== LOWER_E && bytes[at] !== UPPER_E) {
      if (length >= 19 && !fitsInt64(bytes, start, at))
        return bad("a whole number without a decimal point is not a valid int64: a float that a JSON tool rewrote");
      if (length === 1 && bytes[digits] === ZERO && digits > start)
        return bad("-0 without a decimal point is not a valid int64: a float that a JSON tool rewrote");
      this.at = at;
      this.numbers.count("int64", path, bytes, lineStart, start);
      return "int64";
    }
    let whole = false;
    if (bytes[at] === DOT) {
      const fraction = ++at;
      while (bytes[at] >= ZERO && bytes[at] <= NINE) at++;
      if (at === fraction) return bad("a number has no digit after its decimal point");
      whole = at === fraction + 1 && bytes[fraction] === ZERO;
    }
    if (bytes[at] === LOWER_E || bytes[at] === UPPER_E) {
      if (bytes[at] === UPPER_E || bytes[at + 1] === PLUS)
        return bad("a number has an exponent with E or +, which an export never writes: a JSON tool rewrote it");
      if (bytes[++at] === MINUS) at++;
      const exponent = at;
      while (bytes[at] >= ZERO && bytes[at] <= NINE) at++;
      if (at === exponent) return bad("a number has no digit in its exponent");
      if (!Number.isFinite(Number(Buffer.from(bytes.subarray(start, at)).toString("latin1"))))
        return bad("a number is larger than any float");
      whole = true;
    } else if (length > 308) return bad("a number is larger than any float");
    this.at = at;
    this.numbers.count(whole ? "wholeFloats" : "brokenFloats", path, bytes, lineStart, start);
    return "float";
  }
}

function bytesEqual(bytes: Uint8Array, start: number, end: number, word: Uint8Array): boolean {
  if (end - start !== word.length) return false;
  for (let i = 0; i < word.length; i++) if (bytes[start + i] !== word[i]) return false;
  return true;
}

function fitsInt64(bytes: Uint8Array, start: number, end: number): boolean {
  if (end - start > 20) return false;
  const value = BigInt(Buffer.from(bytes.subarray(start, end)).toString("latin1"));
  return BigInt.asIntN(64, value) === value;
}

const describeByte = (byte: number): string =>
  byte > 0x20 && byte < 0x7f
    ? JSON.stringify(String.fromCharCode(byte))
    : `the byte 0x${byte.toString(16).padStart(2, "0")}`;
