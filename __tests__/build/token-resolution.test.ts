/** The shortcut must be indistinguishable from cdktf's own resolution. */
import {
  DefaultTokenResolver,
  Fn,
  Lazy,
  StringConcat,
  TerraformStack,
  TerraformVariable,
  Testing,
  Token,
  Tokenization,
} from "cdktf";
import fc from "../support/properties";
import { withFastTokenResolution } from "../../constructs/state/token-resolution";

const scope = new TerraformStack(Testing.app(), "stack");
const { value, stringValue, numberValue, listValue } = new TerraformVariable(scope, "input", {});
const options = { scope, resolver: new DefaultTokenResolver(new StringConcat()) };

function resolve(input: unknown) {
  try {
    return { resolved: Tokenization.resolve(input, options) as unknown };
  } catch (error) {
    return { error: (error as Error).message };
  }
}

const STRINGS = ["", "plain", "$${meta.x}", "${var.x}", "1e+300", "3e4", stringValue, `port ${numberValue}`];
const LEAVES: unknown[] = [
  ...STRINGS,
  undefined,
  null,
  true,
  0,
  -1,
  new Date(0),
  value,
  numberValue,
  listValue,
  Token.asNumberList(value),
  Token.asStringMap(value),
  Token.asNumberMap(value),
  Token.asAnyMap(value),
  Fn.upper(stringValue),
  Lazy.anyValue({ produce: () => undefined }),
  { resolve: () => stringValue },
];

test("fast token resolution returns the same value as cdktf's own for any tree of literals and tokens", () => {
  const { tree } = fc.letrec((tie) => ({
    tree: fc.oneof(
      { maxDepth: 3 },
      fc.constantFrom(...LEAVES),
      fc.array(tie("tree"), { maxLength: 3 }),
      fc.dictionary(fc.constantFrom(...STRINGS), tie("tree"), { maxKeys: 3 }),
    ),
  }));
  fc.assert(
    fc.property(tree, (input) => {
      expect(withFastTokenResolution(() => resolve(input))).toStrictEqual(resolve(input));
    }),
    { numRuns: 1000 },
  );
});

const cycle: Record<string, unknown> = {};
cycle.self = cycle;

test.each([
  ["a function", () => 1],
  ["a construct", scope],
  ["a cycle", cycle],
  ["an element of a list token", listValue[0]],
  ["a value of a string map token", Token.STRING_MAP_TOKEN_VALUE],
  ["a value of a number map token", Token.NUMBER_MAP_TOKEN_VALUE],
  ["a value of any map token", Token.ANY_MAP_TOKEN_VALUE],
])("resolving %s throws the same error with fast token resolution as with cdktf's own", (_what, bad) => {
  const input = { block: [{ bad }] };
  expect(resolve(input)).toHaveProperty("error");
  expect(withFastTokenResolution(() => resolve(input))).toEqual(resolve(input));
});

test("withFastTokenResolution restores cdktf's Tokenization.resolve even if its callback throws", () => {
  const original = Tokenization.resolve;
  expect(() => withFastTokenResolution(() => Tokenization.resolve(cycle, options))).toThrow();
  expect(Tokenization.resolve).toBe(original);
});
