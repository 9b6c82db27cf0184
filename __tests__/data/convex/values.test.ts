import { isArrayBuffer } from "node:util/types";
import fc from "../../support/properties";
import { toCanonicalText } from "../../../lab/doubles/convex/values/snapshot-notation";
import { convexToJson, jsonToConvex } from "convex/values";
import {
  listDifferingFields,
  parseExportedDocument,
  isSameConvexValue,
} from "../../../migration/systems/convex-values";

const { value } = fc.letrec<{ value: unknown }>((tie) => ({
  value: fc.oneof(
    { maxDepth: 3 },
    fc.constant(null),
    fc.boolean(),
    fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }),
    fc.double(),
    fc.constantFrom(-0, NaN, Infinity, 1, 1e21, 5e-324),
    fc.string({ unit: "grapheme" }),
    fc.uint8Array({ maxLength: 9 }).map((bytes) => bytes.slice().buffer),
    fc.array(tie("value"), { maxLength: 4 }),
    fc.dictionary(fc.stringMatching(/^[a-z][a-z0-9_]{0,6}$/), tie("value"), { maxKeys: 4 }),
  ),
}));
/** Converts a value to the double's representation, in which bytes are a view of a buffer. */
const forDouble = (given: unknown): unknown => {
  if (isArrayBuffer(given)) return new Uint8Array(given);
  if (Array.isArray(given)) return given.map(forDouble);
  return given !== null && typeof given === "object"
    ? Object.fromEntries(Object.entries(given).map(([name, field]) => [name, forDouble(field)]))
    : given;
};
type Value = Parameters<typeof isSameConvexValue>[0];

test("an export line and an API response parse to the same value, for every type", () => {
  fc.assert(
    fc.property(fc.dictionary(fc.stringMatching(/^[a-z][a-z0-9_]{0,6}$/), value), (fields) => {
      const exported = parseExportedDocument(
        toCanonicalText(forDouble(fields) as Parameters<typeof toCanonicalText>[0]),
      );
      const answered = jsonToConvex(
        JSON.parse(JSON.stringify(convexToJson(fields as Parameters<typeof convexToJson>[0]))) as Parameters<
          typeof jsonToConvex
        >[0],
      );
      expect(isSameConvexValue(exported, answered)).toBe(true);
    }),
  );
});

test.each<[string, Value, Value]>([
  ["an int64 and a float", 1n, 1],
  ["zeros of either sign", 0, -0],
  ["an absent field and null", {}, { a: null }],
  ["a field that is undefined and none", { a: 1 }, { b: 1 }],
  ["bytes of another length", new Uint8Array([1]).buffer, new Uint8Array([1, 2]).buffer],
  ["bytes and text", new Uint8Array([97]).buffer, "a"],
  ["a list and an object", [], {}],
  ["lists in another order", [1n, 2n], [2n, 1n]],
  ["an int64 beyond 2^53 and its neighbour", 9007199254740993n, 9007199254740992n],
])("two similar Convex values are not considered equal: %s", (_what, left, right) => {
  expect(isSameConvexValue(left, right)).toBe(false);
});

test("comparing Convex values treats NaN as equal to NaN, and reports a nested difference by its top-level field", () => {
  expect(isSameConvexValue([NaN], [NaN])).toBe(true);
  expect(
    listDifferingFields(
      parseExportedDocument('{"_id":"k","a":{"b":[1]},"c":2.0}'),
      parseExportedDocument('{"_id":"k","a":{"b":[1.0]},"c":2.0,"d":null}'),
    ),
  ).toEqual(["a", "d"]);
});

test("numbers inside strings stay text; an integer too large for int64 is a float, as in an import", () => {
  expect(parseExportedDocument('{"a":"1.0 \\" 2","b":-0,"c":9223372036854775808,"d":-9223372036854775808}')).toEqual({
    a: '1.0 " 2',
    b: -0,
    c: 9223372036854775808,
    d: -9223372036854775808n,
  });
});

test.each(["[1]", "1", "", '{"a":', "null"])(
  "parsing the export line %p throws a SyntaxError, because it is not a JSON object",
  (line) => {
    expect(() => parseExportedDocument(line)).toThrow(SyntaxError);
  },
);
