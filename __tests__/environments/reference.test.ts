import { join } from "node:path";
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
