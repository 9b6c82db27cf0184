/**
 * Checks that no mode refuses a command that syntax.test.ts does not see: one that a page writes without "gvfx", or
 * that a lab test runs.
 */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { everyText } from "./support/collect-texts";
import { wordsOf } from "./support/extract-commands";
import { modeRefusal } from "./support/parse-commands";

const LAB_TESTS = join(__dirname, "../e2e");
/** The command groups that the lab tests' helpers put before their arguments. */
const GROUPS = [[], ["data"], ["lab"], ["lease"], ["trading"]];

function findRefusals(place: string, words: readonly string[]): string[] {
  const line = words.filter((word, index) => index > 0 || !/^(gvfx|‹.*›)$/.test(word));
  if (!/^[a-z]/.test(line[0] ?? "") || !line.some((word) => word.startsWith("--"))) return [];
  return GROUPS.flatMap((group) => modeRefusal([...group, ...line]) ?? []).map((why) => `${place}: ${why}`);
}

test("no mode refuses a command that a page or a message abbreviates", () => {
  const refusals = everyText(/ --[a-z]/).flatMap(({ place, text }) =>
    [...text.matchAll(/`([^`]+)`/g)].flatMap(([, code]) =>
      place.includes("reference/commands.md") ? [] : findRefusals(place, wordsOf(code.replace(/[[\]]/g, ""))),
    ),
  );
  expect(refusals).toEqual([]);
});

test("no mode refuses a command that a lab test writes as a string or as a list of words", () => {
  const strings = everyText(/ --[a-z]/, ["__tests__/e2e"]).map(({ place, text }) => [place, wordsOf(text)] as const);
  const lists = readdirSync(LAB_TESTS, { recursive: true, encoding: "utf8" })
    .filter((file) => file.endsWith(".ts"))
    .flatMap((file) =>
      [...readFileSync(join(LAB_TESTS, file), "utf8").matchAll(/[[(]("[a-z-]+"(?:, [^,()[\]]+)+)[\])]/g)].map(
        ([, list]) => [file, list.split(", ").map((word) => word.replaceAll('"', ""))] as const,
      ),
    );
  expect(lists.map(([, words]) => words.join(" "))).toContain("restore --discard-old --confirm lab");
  expect([...strings, ...lists].flatMap(([place, words]) => findRefusals(place, words))).toEqual([]);
});

test("a planted command with a flag of another mode is caught", () => {
  expect(findRefusals("page", ["restore", "--start", "--json"])).toEqual([expect.stringContaining("--json cannot")]);
});
