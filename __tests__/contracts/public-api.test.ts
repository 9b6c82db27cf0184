/** The public API is what the upgrade guide's table lists. */
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";

const load = createRequire(__filename);

const table = readFileSync("docs/guides/upgrading.md", "utf8").matchAll(/^\| `([\w/-]+)\.ts` \| ([^|]+) \|/gm);
const listed = [...table].map(
  ([, file, names]) => [file, [...names.matchAll(/`(\w+)`/g)].map(([, name]) => name)] as const,
);

test("the upgrade guide's public API table lists every function that main.ts imports", () => {
  const imported = [...readFileSync("main.ts", "utf8").matchAll(/^import \{ (.+) \} from "\.\/index"/gm)].flatMap(
    ([, names]) => names.split(", "),
  );
  expect(imported.length).toBeGreaterThan(0);
  expect(listed.flatMap(([, names]) => names)).toEqual(expect.arrayContaining(imported));
});

test.each(listed)("the module %s exports every name that the public API table lists", (file, names) => {
  const exported = load(`../../${file}.ts`) as Record<string, unknown>;
  expect(names.filter((name) => exported[name] === undefined)).toEqual([]);
});
