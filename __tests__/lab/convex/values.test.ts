import { parseImportedDocument, newDocument, patchDocument } from "../../../lab/doubles/convex/values/document";
import { compareValues } from "../../../lab/doubles/convex/values/order";
import {
  decodeInt64,
  decodeWireValue,
  encodeUntaggedJson,
  encodeInt64,
  encodeWireValue,
  type ConvexValue,
} from "../../../lab/doubles/convex/values/value";
import { parseCanonicalText, toCanonicalText } from "../../../lab/doubles/convex/values/snapshot-notation";

describe("the JSON encoding of values in a Convex snapshot", () => {
  test.each<[ConvexValue, string]>([
    [1, "1.0"],
    [1n, "1"],
    [-0, "-0.0"],
    [1e21, "1e21"],
    [1.25e-7, "1.25e-7"],
    [1e-5, "0.00001"],
    [9e-6, "9e-6"],
    [9007199254740992, "9007199254740992.0"],
    [1e16, "1e16"],
    [5e-324, "5e-324"],
    [1.7976931348623157e308, "1.7976931348623157e308"],
    [9223372036854775807n, "9223372036854775807"],
    [1.5, "1.5"],
    [9007199254740993n, "9007199254740993"],
    ['a"b\u0000é', '"a\\"b\\u0000é"'],
    [{ a: [1n, 1, null, true], b: { c: "x" } }, '{"a":[1,1.0,null,true],"b":{"c":"x"}}'],
    [{ b: 1n, _id: "x", Z: null, a: 2n }, '{"Z":null,"_id":"x","a":2,"b":1}'],
    [new Uint8Array([1, 2]), '{"$bytes":"AQI="}'],
  ])("the value %p is serialized as %s, and parses back to the same value", (value, text) => {
    expect(toCanonicalText(value)).toBe(text);
    expect(parseCanonicalText(text)).toEqual(value);
  });

  test("NaN and -Infinity survive serializing and parsing", () => {
    expect(parseCanonicalText(toCanonicalText(Number.NaN))).toBeNaN();
    expect(parseCanonicalText(toCanonicalText({ x: -Infinity }))).toEqual({ x: -Infinity });
  });

  test("digits inside a string stay text, and are not parsed as an int64", () => {
    expect(parseCanonicalText('{"a":"x: 1, y","b":2.0}')).toEqual({ a: "x: 1, y", b: 2 });
  });

  test("invalid JSON is reported with its location", () => {
    expect(() => parseCanonicalText('{"a":1,}')).toThrow("expected a string at character 7");
    expect(() => parseCanonicalText('{"a":1} x')).toThrow("expected the end");
  });
});

describe("documents", () => {
  const line =
    '{"_creationTime":1712345678901.123,"_id":"k1","big":9007199254740993,"count":5,"note":"a, é\\n","price":5.0,"rate":1e-7}';

  test("an imported document that is already canonical JSON is stored verbatim", () => {
    expect(parseImportedDocument(line)).toEqual({ id: "k1", creationTime: 1712345678901.123, text: line });
  });

  test("a patch sets or removes only the fields that it names, and cannot change _id", () => {
    expect(patchDocument(parseImportedDocument(line), { price: 6, note: undefined, more: 1n, _id: "no" }).text).toBe(
      '{"_creationTime":1712345678901.123,"_id":"k1","big":9007199254740993,"count":5,"more":1,"price":6.0,"rate":1e-7}',
    );
  });

  test("an imported document without _id or _creationTime gets generated ones", () => {
    const document = parseImportedDocument('{"count":5}');
    expect(document.id).toMatch(/^[0-9a-z]{32}$/);
    expect(parseCanonicalText(document.text)).toEqual({
      _id: document.id,
      _creationTime: document.creationTime,
      count: 5n,
    });
  });

  test("new documents get unique ids and increasing creation times, and omit undefined fields", () => {
    const [first, second] = [newDocument({ a: 1, b: undefined }, 10_001), newDocument({ a: 1 }, 10_001)];
    expect(first.id).not.toBe(second.id);
    expect(second.creationTime).toBeGreaterThan(first.creationTime);
    expect(Object.keys(parseCanonicalText(first.text) as object)).toEqual(["_creationTime", "_id", "a"]);
  });
});

describe("the wire format", () => {
  test("timestamps and int64 are eight little-endian bytes in base64", () => {
    expect(encodeInt64(0n)).toBe("AAAAAAAAAAA=");
    expect(encodeInt64(1n)).toBe("AQAAAAAAAAA=");
    expect(decodeInt64(encodeInt64(-5n))).toBe(-5n);
    expect(decodeInt64(encodeInt64(1_795_554_459_924_000_000n))).toBe(1_795_554_459_924_000_000n);
    expect(() => decodeInt64("AAAA")).toThrow("3 bytes");
  });

  test("a plain number is a float, and tagged values are decoded to their types", () => {
    const wire = { n: 1, i: { $integer: "AQAAAAAAAAA=" }, b: { $bytes: "AQI=" }, plain: { $other: "x" } };
    expect(decodeWireValue(wire)).toEqual({ n: 1, i: 1n, b: new Uint8Array([1, 2]), plain: { $other: "x" } });
    expect(encodeWireValue(decodeWireValue(wire))).toEqual(wire);
  });

  test("encodeUntaggedJson writes an int64 as a decimal string and bytes as a base64 string", () => {
    expect(encodeUntaggedJson({ i: 12n, b: new Uint8Array([1, 2]), l: [1] })).toEqual({ i: "12", b: "AQI=", l: [1] });
  });
});

test("compareValues sorts mixed types in the order undefined, null, int64, float, boolean, string, bytes, array, object", () => {
  const ordered: (ConvexValue | undefined)[] = [
    undefined,
    null,
    1n,
    2n,
    1,
    1.5,
    false,
    true,
    "a",
    "b",
    new Uint8Array([1]),
    [1],
    [1, 2],
    { a: 1 },
  ];
  const shuffled = [...ordered.slice(7), ...ordered.slice(0, 7)].reverse();
  expect(shuffled.filter((value) => value !== undefined).sort(compareValues)).toEqual(ordered.slice(1));
  expect(compareValues(undefined, null)).toBeLessThan(0);
  expect(compareValues({ a: [1] }, { a: [1] })).toBe(0);
});
