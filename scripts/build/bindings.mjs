#!/usr/bin/env node
/**
 * Generates the provider bindings for vultr and tailscale, which have no prebuilt package.
 *
 *   node scripts/build/bindings.mjs             generates bindings/ from the committed schemas, offline
 *   node scripts/build/bindings.mjs --check     writes nothing, and lists the files that differ
 *   node scripts/build/bindings.mjs --schemas   first extracts bindings/schemas/ from the real providers, with
 *                                               Terraform; add --check to compare only
 *
 * Exit codes: 0 done or no difference, 1 --check found differences, 2 could not run.
 */
import { dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { generateBindings } from "./bindings/generate.mjs";
import { BindingsError, readProviders, schemaDir, verifySchemas } from "./bindings/providers.mjs";
import { extractSchemas } from "./bindings/schemas.mjs";
import { syncTree, diffTree } from "./bindings/tree.mjs";

const repository = fileURLToPath(new URL("../..", import.meta.url));

/** Runs one command line and returns its exit code. `root` is the folder that holds bindings/. */
export async function main(argv, root = repository) {
  try {
    const { check, schemas } = parseArgs({
      args: argv,
      options: { check: { type: "boolean", default: false }, schemas: { type: "boolean", default: false } },
    }).values;
    // Disables the HashiCorp Checkpoint requests of both cdktf and Terraform.
    process.env.CHECKPOINT_DISABLE = "1";
    return await updateBindings(join(root, "bindings"), { check, schemas });
  } catch (error) {
    if (!(error instanceof BindingsError) && !error.code?.startsWith("ERR_PARSE_ARGS")) throw error;
    console.error(`bindings: ${error.message}`);
    return 2;
  }
}

async function updateBindings(bindings, { check, schemas }) {
  const providers = readProviders(bindings);
  const settle = (dir, files) => (check ? diffTree(dir, files) : syncTree(dir, files));

  const changes = [];
  if (schemas) changes.push(...settle(schemaDir(bindings), extractSchemas(providers, process.env)));
  verifySchemas(bindings, providers);

  const generated = await generateBindings(bindings, providers);
  for (const [name, files] of generated) changes.push(...settle(`${bindings}/${name}`, files));

  const count = [...generated.values()].reduce((sum, files) => sum + files.size, 0);
  const named = changes.map(({ path, state }) => ({ state, path: relative(dirname(bindings), path) }));
  printChanges({ check, schemas, count, changes: named });
  return check && changes.length > 0 ? 1 : 0;
}

/** Prints one line for each file that differs (--check) or was updated, then a summary. */
function printChanges({ check, schemas, count, changes }) {
  const done = { missing: "added", changed: "changed", stale: "removed" };
  for (const { path, state } of changes) console.log(`${(check ? state : done[state]).padEnd(8)} ${path}`);
  if (changes.length === 0) return console.log(`bindings: ${count} files, all up to date`);
  if (!check) return console.log(`bindings: ${count} files, ${changes.length} files updated`);
  const command = schemas ? "node scripts/build/bindings.mjs --schemas" : "npm run bindings";
  console.error(`bindings: ${changes.length} files are not what is generated. Run "${command}" and commit bindings/.`);
}

if (process.argv[1] === fileURLToPath(import.meta.url)) process.exitCode = await main(process.argv.slice(2));
