/** What the environment schema's comments say of each field: read from the sources, so the reference and they cannot differ. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "@babel/parser";
import type { ObjectExpression, ObjectProperty } from "@babel/types";

/** Comments of an object's members, found by the names of all its members: that is what a schema knows of itself at run time. */
export type Comments = ReadonlyMap<string, Readonly<Record<string, string>>>;

export function membersKey(names: readonly string[]): string {
  return [...names].sort().join(" ");
}

/** Stands for a spread among the names of an object's members. */
const SPREAD = "...";

/** Those of the object with exactly these members, or else of one whose spread can supply the rest. */
export function commentsOf(comments: Comments, names: readonly string[]): Readonly<Record<string, string>> {
  const open = [...comments.keys()].find((key) => {
    const members = key.split(" ");
    return members.includes(SPREAD) && members.every((one) => one === SPREAD || names.includes(one));
  });
  return comments.get(membersKey(names)) ?? (open === undefined ? {} : comments.get(open)!);
}

/** @param root folder of the repository */
export function schemaComments(root: string): Comments {
  const files = [
    "environments/schema.ts",
    ...readdirSync(join(root, "environments/schema")).map((file) => `environments/schema/${file}`),
  ];
  const found = new Map<string, Record<string, string>>();
  for (const file of files) {
    const text = readFileSync(join(root, file), "utf8");
    for (const { properties } of objectsBelow(parse(text, { sourceType: "module", plugins: ["typescript"] }).program)) {
      const members = properties
        .filter((member) => member.type === "ObjectProperty")
        .map((member) => ({ name: text.slice(member.key.start!, member.key.end!), comment: commentOf(member) }));
      const spread = properties.some(({ type }) => type === "SpreadElement") ? [SPREAD] : [];
      const key = membersKey([...members.map(({ name }) => name), ...spread]);
      const said = members.flatMap(({ name, comment }) => (comment === undefined ? [] : [[name, comment] as const]));
      // Of two alike, the first that says something.
      if (said.length > 0 && !found.has(key)) found.set(key, Object.fromEntries(said));
    }
  }
  return found;
}

function* objectsBelow(node: unknown): Generator<ObjectExpression> {
  if (typeof node !== "object" || node === null) return;
  if ("type" in node && node.type === "ObjectExpression") yield node as ObjectExpression;
  for (const inner of Object.values(node)) yield* objectsBelow(inner);
}

/** The last JSDoc comment before a member, as one line. */
function commentOf({ leadingComments }: ObjectProperty): string | undefined {
  return leadingComments
    ?.findLast(({ type, value }) => type === "CommentBlock" && value.startsWith("*"))
    ?.value.split("\n")
    .map((line) => line.replace(/^\s*\*\s?/, "").trim())
    .join(" ")
    .trim();
}
