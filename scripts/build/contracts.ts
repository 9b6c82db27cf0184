/**
 * `npm run contracts -- FILE [--check]`: imports the app's env contract into contracts/env-catalog.ts, or compares the
 * two.
 */
import { join } from "node:path";
import * as z from "zod";
import { ENV_CONTRACT } from "../../contracts/env";
import type { EnvEntry } from "../../contracts/env-entry";
import { JOB_NAME_BY_APP_SERVICE, type AppService } from "../../contracts/services";
import { readText } from "../../contracts/text-file";
import { SOURCE_ROOT } from "../../environments/source-root";
import { createFlagConsumedByNpmError } from "../command/mistyped";
import { recoverFlagsConsumedByNpm } from "../command/npm-flags.mjs";
import { replaceFile } from "../systems/replace-file";

const CATALOG = "contracts/env-catalog.ts";

const entrySchema = z.object({
  key: z.string().regex(/^\w+$/),
  kind: z.enum(["string", "url", "int", "number", "boolean", "csv", "enum"]),
  services: z.array(z.enum(Object.keys(JOB_NAME_BY_APP_SERVICE) as AppService[])),
  required: z.boolean(),
  default: z.string().nullable(),
  secret: z.boolean(),
});

function readContract(path: string): EnvEntry[] {
  try {
    return z
      .array(entrySchema)
      .min(1)
      .parse(JSON.parse(readText(path)));
  } catch (error) {
    const reason = error instanceof z.ZodError ? z.prettifyError(error) : (error as Error).message;
    const fields = Object.keys(entrySchema.shape).join(", ");
    throw new Error(`cannot read ${path}\n${reason}\nFix: name a JSON file that holds an array of { ${fields} }`);
  }
}

function formatRecord(entry: EnvEntry): string {
  const fields = [
    `key: "${entry.key}"`,
    `kind: "${entry.kind}"`,
    `services: [${entry.services.map((service) => `"${service}"`).join(", ")}]`,
    entry.required && "required: true",
    entry.default !== null && `default: ${JSON.stringify(entry.default)}`,
    entry.secret && "secret: true",
  ];
  return `  { ${fields.filter(Boolean).join(", ")} },`;
}

/**
 * Replaces the entries in the source text of contracts/env-catalog.ts. Comment lines stay above the key that they
 * precede.
 */
function replaceRecords(source: string, entries: readonly EnvEntry[]): string {
  const [, head, records, tail] = /^(.*?const VARIABLES = \[\n)(.*?)(\] as const.*)$/s.exec(
    source.replaceAll("\r\n", "\n"),
  )!;
  const previous = [...records.matchAll(/^((?: *(?:\/\/.*)?\n)*) *\{\s*key: "(\w+)"/gm)];
  const lines = entries.map((entry) => {
    // The catalog may list a key several times, so match each previous entry only once.
    const index = previous.findIndex(([, , key]) => key === entry.key);
    const comment = index < 0 ? "" : previous.splice(index, 1)[0][1];
    return `${comment}${formatRecord(entry)}\n`;
  });
  return head + lines.join("") + tail;
}

function importContract(path: string, checkOnly: boolean): void {
  const entries = readContract(path);
  const ours = ENV_CONTRACT.map(formatRecord);
  const theirs = entries.map(formatRecord);
  const changes = [
    ...ours.filter((record) => !theirs.includes(record)).map((record) => `-${record}`),
    ...theirs.filter((record) => !ours.includes(record)).map((record) => `+${record}`),
  ].join("\n");
  if (changes === "") return;
  if (checkOnly)
    throw new Error(`${CATALOG} differs from ${path}\n${changes}\nFix: edit it, or run: npm run contracts -- ${path}`);
  const target = join(SOURCE_ROOT, CATALOG);
  replaceFile(target, replaceRecords(readText(target), entries));
  console.log(changes);
}

const args = process.argv.slice(2);
const paths = args.filter((arg) => arg !== "--check");
if (paths.length !== 1) {
  console.error("contracts: expected the path of the app's env contract\nFix: npm run contracts -- FILE --check");
  process.exit(2);
}
try {
  const typed = recoverFlagsConsumedByNpm("contracts", args, ["--check"], process.env);
  if (typed) throw createFlagConsumedByNpmError("npm run contracts --", typed);
  importContract(paths[0], args.includes("--check"));
} catch (error) {
  console.error(`contracts: ${(error as Error).message}`);
  process.exitCode = 1;
}
