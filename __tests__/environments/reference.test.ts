import { join } from "node:path";
import { runInThisContext } from "node:vm";
import { production } from "../../environments/example";
import { parseEnvironment } from "../../environments/parse";
import { renderEnvironmentPage, SECTION_EXAMPLES } from "../../lab/docs/environment-page";
import { buildEnvironmentFieldRows } from "../../lab/docs/reference-environment";
import {
  findFieldComments,
  joinSortedFieldNames,
  readSchemaComments,
  type SchemaComments,
} from "../../lab/docs/schema-comments";

const comments = readSchemaComments(join(__dirname, "..", ".."));
const rows = buildEnvironmentFieldRows(comments);

const incomplete = (from: SchemaComments): string[] =>
  buildEnvironmentFieldRows(from)
    .filter((row) => !/\w.*\.$/.test(row.description) || !/^(required|none|`.+`|\[.+\))$/.test(row.default))
    .map(({ path }) => path);

test("in the generated environment reference, every field has a description, and a default, 'required' or 'none'", () => {
  expect(rows.length).toBeGreaterThan(250);
  expect(incomplete(comments)).toEqual([]);
});

test("the completeness check of the environment reference reports a schema field that has no doc comment", () => {
  const planted = new Map([...comments, [joinSortedFieldNames(["port", "keep"]), { port: "Dashboard port." }]]);
  expect(incomplete(planted)).toEqual(["metrics.keep"]);
});

test("findFieldComments returns no comments for an object whose field names only partly match a documented type", () => {
  expect(findFieldComments(comments, ["port", "keep", "other"])).toEqual({});
});

test("a field without a default value explains what omitting it does", () => {
  const unexplained = rows.filter((row) => row.default === "none" && !/\bomit/i.test(row.description));
  expect(unexplained.map(({ path }) => path)).toEqual([]);
});

test.each([
  ["name", "string", "required"],
  ["lease.ttl", "duration", '`"10s"`'],
  ["nodes[].reserved.memory", "size", '`"1GiB"`'],
  ["vultr.enabled", "boolean", "`false`"],
  ["metrics", "object", "none"],
  ["witness.ssh", "object", "required"],
  ["images.prometheus", "string", '`"prom/prometheus"`'],
  ["nomad.maxSyncLatency", "duration", '`"10ms"`'],
  ["resources.gateway", "object", '`{"cpuMhz":200, "memory":"128MiB"}`'],
])("the environment reference lists the field %s with the type %s and the default %s", (path, type, value) => {
  expect(rows.find((row) => row.path === path)).toMatchObject({ type, default: value });
});

test.each([
  ["vultr.reason", /Vultr/],
  ["tailnet.reason", /^Why the tailnet/],
  ["lease.fallback.reason", /^Why the fallback/],
])("%s has its own description, although other objects have the same field names", (path, description) => {
  expect(rows.find((row) => row.path === path)?.description).toMatch(description);
});

describe("the page", () => {
  const page = renderEnvironmentPage(join(__dirname, "..", ".."));

  test("names every field", () => {
    const isNamed = (path: string): boolean => {
      const [, parent, key] = /^(?:(.*)\.)?([^.]+)$/.exec(path)!;
      const sharedEntry = page.split("\n").find((line) => line.startsWith(`- \`${parent}.<key>\``));
      return page.includes(`\`${path}\``) || Boolean(sharedEntry?.includes(`\`${key}\``));
    };
    expect(rows.map(({ path }) => path).filter((path) => !isNamed(path))).toEqual([]);
  });

  test("keeps the anchor of a guide inside its link", () => {
    expect(page).toMatch(/\]\(\.\.\/guides\/[\w-]+\.md#[\w-]+\)/);
    expect(page).not.toMatch(/\.md\)#/);
  });

  test.each(Object.entries(SECTION_EXAMPLES))("opens the section %s with a valid example", (section, example) => {
    const value: unknown = JSON.parse(JSON.stringify(runInThisContext(`(${example})`)));
    expect(() => parseEnvironment("production", { ...production, [section]: value })).not.toThrow();
  });
});
