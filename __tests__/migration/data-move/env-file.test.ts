import fc from "../../support/properties";
import {
  isVariableSetInEnvFile,
  restoreEnvFileVariables,
  replaceEnvValues,
} from "../../../migration/data-move/env-file";

test("replacing a value in an env file keeps its comments, line order, line endings and other keys byte for byte", () => {
  const text =
    '# CONVEX_URL=http://commented\n  export CONVEX_URL="http://a:1"\r\nOTHER_CONVEX_URL=x\nCONVEX_URL_2=y\nCONVEX_URL=http://b\nLAST=z';
  expect(replaceEnvValues(text, { CONVEX_URL: "http://new:3210" })).toBe(
    "# CONVEX_URL=http://commented\n  export CONVEX_URL=http://new:3210\r\nOTHER_CONVEX_URL=x\nCONVEX_URL_2=y\nCONVEX_URL=http://new:3210\nLAST=z",
  );
});

test("a value with shell metacharacters is quoted", () => {
  expect(replaceEnvValues("A=1\n", { A: "p$w'd `x`" })).toBe("A='p$w'\\''d `x`'\n");
});

test("replacing values in an env file does not add a key that the file lacks", () => {
  expect(replaceEnvValues("A=1\n", { B: "2" })).toBe("A=1\n");
  expect([
    isVariableSetInEnvFile("#A=1", "A"),
    isVariableSetInEnvFile("export A=", "A"),
    isVariableSetInEnvFile("AA=1", "A"),
  ]).toEqual([false, true, false]);
});

const line = fc.oneof(
  fc.constantFrom("CONVEX_URL=http://a:1", "export CONVEX_URL='x'", "# CONVEX_URL=no", "A=$B", ""),
  fc.string({ unit: "grapheme-ascii" }).filter((text) => !/[\r\n]/.test(text) && !/CONVEX_URL\s*=/.test(text)),
);

test("replacing a value in an env file and then restoring it gives the original text, for any content and any value", () => {
  fc.assert(
    fc.property(
      fc.array(line),
      fc.string({ unit: "grapheme-ascii" }).filter((value) => !/[\r\n]/.test(value)),
      (lines, value) => {
        const text = lines.join("\n");
        expect(restoreEnvFileVariables(replaceEnvValues(text, { CONVEX_URL: value }), text, ["CONVEX_URL"])).toBe(text);
      },
    ),
  );
});

test("restoring a key's old assignment keeps lines that someone else has added to the env file, and throws if the key was removed", () => {
  expect(
    restoreEnvFileVariables("NEW=1\nCONVEX_URL=http://new\n", "CONVEX_URL='http://old' # here\n", ["CONVEX_URL"]),
  ).toBe("NEW=1\nCONVEX_URL='http://old' # here\n");
  expect(() => restoreEnvFileVariables("A=1\n", "CONVEX_URL=x\n", ["CONVEX_URL"])).toThrow(/CONVEX_URL.* from 1 to 0/);
});
