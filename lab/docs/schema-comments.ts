/**
 * Extracts the field comments from the environment schema's source files, so that the reference page always matches
 * them.
 */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "@babel/parser";
import type { ObjectExpression, ObjectProperty } from "@babel/types";
import { groupBy } from "../../scripts/command/collections";

/**
 * Field comments of each schema object. The key is the object's sorted field names, because a zod object does not know
 * its source file. Objects that share their field names are told apart by an example value, which follows the names.
 */
export type SchemaComments = ReadonlyMap<string, Readonly<Record<string, string>>>;

export function joinSortedFieldNames(names: readonly string[]): string {
  return [...names].sort().join(" ");
}

const keyWithExample = (key: string, example: unknown): string => `${key} = ${JSON.stringify(example)}`;

/** Placeholder for a spread element in an object's list of field names. */
const SPREAD = "...";

/**
 * Returns the doc comments of the schema object that has exactly the given fields. If there is none, uses an object
 * that declares some of these fields and has a spread element (`...`), and an object that declares the rest.
 * @param examples the example values of the object's fields
 */
export function findFieldComments(
  comments: SchemaComments,
  names: readonly string[],
  examples: readonly unknown[] = [],
): Readonly<Record<string, string>> {
  const open = [...comments.keys()].find((key) => {
    const members = key.split(" ");
    return members.includes(SPREAD) && members.every((one) => one === SPREAD || names.includes(one));
  });
  const key = joinSortedFieldNames(names);
  const exact = comments.get(key) ?? examples.map((it) => comments.get(keyWithExample(key, it))).find(Boolean);
  if (exact || open === undefined) return exact ?? {};
  const rest = names.filter((name) => !open.split(" ").includes(name));
  return { ...comments.get(open), ...comments.get(joinSortedFieldNames(rest)) };
}

/**
 * Parses the schema's source files and returns their field comments.
 * @param root the repository's root folder
 */
export function readSchemaComments(root: string): SchemaComments {
  const files = [
    "environments/schema.ts",
    "lab/add-on/settings.ts",
    "lab/environments/schema.ts",
    ...readdirSync(join(root, "environments/schema")).map((file) => `environments/schema/${file}`),
  ];
  const objects: { key: string; comments: Record<string, string>; examples: string[] }[] = [];
  for (const file of files) {
    const text = readFileSync(join(root, file), "utf8");
    for (const { properties } of walkObjectExpressions(
      parse(text, { sourceType: "module", plugins: ["typescript"] }).program,
    )) {
      const members = properties
        .filter((member) => member.type === "ObjectProperty")
        .map((member) => ({
          name: text.slice(member.key.start!, member.key.end!),
          comment: extractDocComment(member),
          examples: listStringArguments(member),
        }));
      const spread = properties.some(({ type }) => type === "SpreadElement") ? [SPREAD] : [];
      const key = joinSortedFieldNames([...members.map(({ name }) => name), ...spread]);
      const commented = members.flatMap(({ name, comment }) =>
        comment === undefined ? [] : [[name, comment] as const],
      );
      if (commented.length > 0)
        objects.push({ key, comments: Object.fromEntries(commented), examples: members.flatMap((it) => it.examples) });
    }
  }
  // Shared field names alone select no comments, so that a field can never get another field's description.
  return new Map(
    [...groupBy(objects, ({ key }) => key).values()].flatMap((namesakes) =>
      namesakes.flatMap(({ key, comments, examples }) =>
        (namesakes.length === 1 ? [key] : examples.map((it) => keyWithExample(key, it))).map(
          (it) => [it, comments] as const,
        ),
      ),
    ),
  );
}

/** Returns the strings that a field's definition passes to a helper, such as the example in `nonEmpty("example")`. */
function listStringArguments({ value }: ObjectProperty): string[] {
  return value.type === "CallExpression"
    ? value.arguments.flatMap((argument) => (argument.type === "StringLiteral" ? argument.value : []))
    : [];
}

function* walkObjectExpressions(node: unknown): Generator<ObjectExpression> {
  if (typeof node !== "object" || node === null) return;
  if ("type" in node && node.type === "ObjectExpression") yield node as ObjectExpression;
  for (const inner of Object.values(node)) yield* walkObjectExpressions(inner);
}

/** Returns the last JSDoc comment before a member, joined into one line. */
function extractDocComment({ leadingComments }: ObjectProperty): string | undefined {
  return leadingComments
    ?.findLast(({ type, value }) => type === "CommentBlock" && value.startsWith("*"))
    ?.value.split("\n")
    .map((line) => line.replace(/^\s*\*\s?/, "").trim())
    .join(" ")
    .trim();
}
