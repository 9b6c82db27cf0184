/** Compares the scanner with JSON.parse: it accepts valid JSON, except where Convex's export notation is stricter. */
import fc from "../../support/properties";
import { serializeFloat, serializeValue, type DatasetValue } from "../../../lab/dataset/notation";
import { DocumentScanner } from "../../../migration/snapshot/scanner";

const scanner = new DocumentScanner();
function scan(line: Buffer | string): boolean {
  const bytes = Buffer.concat([Buffer.from("junk\n"), Buffer.from(line), Buffer.from("\n")]);
  return scanner.scan(bytes, 5, bytes.length - 1);
}

/**
 * Matches names, characters and numbers that are valid JSON, but that a Convex import rejects or an export never
 * writes.
 */
const NOTATION = /^(?:\$|\\u[dD]|-0|-?\d{19}|-?[\d.]+(?:E|e\+|e\d{3}))/;

/** Returns whether the text has no lone surrogate. */
const wellFormed = (text: string): boolean => Buffer.from(text).toString() === text;

const value: fc.Arbitrary<DatasetValue> = fc.letrec<{ value: DatasetValue }>((tie) => ({
  value: fc.oneof(
    { depthSize: "small" },
    fc.constant(null),
    fc.boolean(),
    fc.double(),
    fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }),
    fc.string({ unit: "grapheme" }),
    fc.string({ unit: "binary" }).filter(wellFormed),
    fc.uint8Array(),
    fc.array(tie("value")),
    fc.dictionary(
      fc
        .string({ unit: "grapheme-ascii" })
        .filter((name) => !name.startsWith("$") && name !== "_id" && name !== "_creationTime"),
      tie("value"),
    ),
  ),
})).value;
const document = fc
  .dictionary(fc.stringMatching(/^[a-z][a-z0-9_]{0,8}$/), value)
  .map((fields) => serializeValue(fields));

test("every valid Convex document is accepted, and its _id is found", () => {
  fc.assert(
    fc.property(
      document,
      fc.stringMatching(/^[0-9a-z]{31,37}$/),
      fc.double({ noNaN: true, noDefaultInfinity: true }),
      (text, id, time) => {
        const line = `{"_creationTime":${serializeFloat(time)},"_id":"${id}"${text === "{}" ? "" : ","}${text.slice(1)}`;
        expect([scan(line), scanner.problem]).toEqual([true, ""]);
        expect(scanner.creationTime).toBe("float");
        expect(`junk\n${line}`.length).toBeGreaterThan(scanner.idEnd);
        expect(Buffer.from(`junk\n${line}\n`).toString("utf8", scanner.idStart, scanner.idEnd)).toBe(id);
      },
    ),
    { numRuns: 150 },
  );
});

test("the scanner accepts a randomly edited line only if it is a JSON object, and refuses an object only if it breaks Convex's export format", () => {
  const changes = fc.array(
    fc.tuple(fc.nat(), fc.constantFrom(...'{}[]",:0123456789.-+eE\\u$tfn \t\n', "\u0001", "é")),
    { minLength: 1, maxLength: 3 },
  );
  fc.assert(
    fc.property(document, changes, (text, edits) => {
      let line = text;
      for (const [at, character] of edits)
        line = line.slice(0, at % (line.length + 1)) + character + line.slice((at % (line.length + 1)) + (at % 2));
      fc.pre(!line.includes("\n") && wellFormed(line));
      let parsed: unknown;
      try {
        parsed = JSON.parse(line);
      } catch {
        parsed = undefined;
      }
      const isObject = typeof parsed === "object" && parsed !== null && !Array.isArray(parsed);
      if (scan(line)) expect([line, isObject]).toEqual([line, true]);
      else if (isObject) expect(Buffer.from(line).toString("utf8", scanner.column - 1)).toMatch(NOTATION);
    }),
    { numRuns: 800 },
  );
});

test("the scanner counts int64 values, whole floats and fractional floats for each field, including nested fields", () => {
  const own = new DocumentScanner();
  for (const line of [
    '{"a":1,"b":{"c":[1.5,2.0,{"d":7}]},"e":-0.0}',
    '{"a":2,"b":{"c":[3]},"x\\"y":1e300,"f":[[1],[2]]}',
  ]) {
    const bytes = Buffer.from(`${line}\n`);
    expect(own.scan(bytes, 0, bytes.length - 1)).toBe(true);
  }
  expect(own.numbers.all()).toEqual([
    { field: "a", int64: 2, wholeFloats: 0, brokenFloats: 0 },
    { field: "b.c[]", int64: 1, wholeFloats: 1, brokenFloats: 1 },
    { field: "b.c[].d", int64: 1, wholeFloats: 0, brokenFloats: 0 },
    { field: "e", int64: 0, wholeFloats: 1, brokenFloats: 0 },
    { field: 'x"y', int64: 0, wholeFloats: 1, brokenFloats: 0 },
    { field: "f[][]", int64: 2, wholeFloats: 0, brokenFloats: 0 },
  ]);
});

test("the scanner accepts Convex's $float, $bytes and $integer encodings of special values", () => {
  expect(
    scan(
      '{"a":{"$float":"AAAAAAAA+H8="},"b":{"$bytes":""},"c":{"$integer":"//////////8="},"d":{"$float":"AAAAAAAAAIA="}}',
    ),
  ).toBe(true);
});
