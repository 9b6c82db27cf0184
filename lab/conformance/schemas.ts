/** Conformance checks of the schema changes that a release can push. */
import { cp, mkdtemp, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { readIndexCountPerTable } from "../../migration/convex/size";
import { requireEqual, requireFailure, type ConformanceCheck, type ConformanceContext } from "./check";
import { buildOneTableSnapshotFiles, importSnapshotFromFiles } from "./imports";

const INDEXED = 'notes: defineTable(v.any()).index("by_text", ["text"])';
const NO_CHANGE = { added: [], removed: [] };

/**
 * Copies the Convex functions to a new folder, writes a schema there, and returns the folder's path.
 * @param tables the schema's tables, as source text
 */
async function writeSchema({ functions, file }: ConformanceContext, tables: string): Promise<string> {
  const folder = await mkdtemp(file("functions-"));
  await cp(functions, folder, { recursive: true });
  const imports = 'import { defineSchema, defineTable } from "convex/server";\nimport { v } from "convex/values";';
  await writeFile(join(folder, "convex/schema.ts"), `${imports}\nexport default defineSchema({ ${tables} });\n`);
  return folder;
}

const deploy = async (context: ConformanceContext, tables: string): Promise<void> =>
  context.cli.deploy(await writeSchema(context, tables));

const evaluate = async (context: ConformanceContext, tables: string): Promise<unknown> =>
  context.instance.evaluatePush(await context.cli.bundle(await writeSchema(context, tables)));

export const SCHEMA_CHECKS: readonly ConformanceCheck[] = [
  {
    what: "evaluating a push lists new and changed indexes, and changes nothing",
    async run(context) {
      await importSnapshotFromFiles(context, buildOneTableSnapshotFiles("notes", [{ text: "first" }]));
      await deploy(context, INDEXED);
      const changed =
        'notes: defineTable(v.any()).index("by_text", ["text", "pair"]), tags: defineTable(v.any()).index("by_name", ["name"])';
      requireEqual("index changes", await evaluate(context, changed), {
        added: ["notes.by_text", "tags.by_name"],
        removed: ["notes.by_text"],
      });
      requireEqual("documents of a missing table", await context.instance.count("tags"), 0);
      requireEqual("changes of the deployed schema", await evaluate(context, INDEXED), NO_CHANGE);
    },
  },
  {
    what: "evaluating a push refuses two indexes with the same fields",
    run: (context) => requireFailure(evaluate(context, `${INDEXED}.index("again", ["text"])`), /have the same fields/),
  },
  {
    what: "a schema that a document does not match passes the evaluation, and its deploy is refused",
    async run(context) {
      const strict = 'notes: defineTable({ text: v.number() }).index("by_number", ["text"])';
      await evaluate(context, strict);
      await requireFailure(
        deploy(context, strict),
        /: ✖ Schema validation failed.* in table "notes" does not match the schema/,
      );
      requireEqual("indexes, with the two built-in ones", (await readIndexCountPerTable(context.instance))("notes"), 3);
    },
  },
  {
    what: "the index of a refused push remains until the next deploy",
    async run(context) {
      const valid = 'notes: defineTable({ text: v.union(v.string(), v.null()) }).index("by_text", ["text"])';
      requireEqual("changes before", await evaluate(context, valid), { added: [], removed: ["notes.by_number"] });
      await deploy(context, valid);
      requireEqual("changes afterwards", await evaluate(context, valid), NO_CHANGE);
    },
  },
];
