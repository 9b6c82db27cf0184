/** Loads an environment from a file at any path. */
import { statSync } from "node:fs";
import { dirname, relative, resolve } from "node:path";
import { readText } from "../contracts/text-file";
import { compileSources, runModuleScript, SourceError, createModuleScript } from "./compile.cjs";
import { SOURCE_ROOT } from "./source-root";
import type { Environment } from "./schema";
import { SANDBOX } from "./sandbox";

const PACKAGE = "tv-goldviewfx-platform";

const ALIASES: Readonly<Record<string, string>> = {
  // Of the root export, an environment needs only the examples. The rest would load cdktf into every command.
  [PACKAGE]: resolve(SOURCE_ROOT, "environments/example.ts"),
  ...Object.fromEntries(
    ["constructs", "contracts", "environments", "stacks", "package.json", ...(SANDBOX ? [SANDBOX.name] : [])].map(
      (path) => [`${PACKAGE}/${path}`, resolve(SOURCE_ROOT, path)],
    ),
  ),
};

/** Returns whether a GVFX_ENV value is a file path rather than an environment name. */
export function isEnvironmentFilePath(selector: string): boolean {
  return /[./]/.test(selector);
}

/**
 * Compiles and runs an environment file, and returns its unvalidated environment. The file may import
 * "tv-goldviewfx-platform/environments/…" from any location.
 * @throws SourceError if the file does not exist or cannot be run
 */
export function readEnvironmentFile(file: string): unknown {
  if (!statSync(file, { throwIfNoEntry: false })?.isFile())
    throw new SourceError(
      `${file}: no such file\n` +
        `GVFX_ENV contains "/" or ".", so it is treated as the path of an environment file.\n` +
        `Fix: set GVFX_ENV to the path of a .ts, .js or .json file, or to an environment name without "/" or "."`,
    );
  return runEnvironmentSource(file, readText(file));
}

/** Like {@link readEnvironmentFile}, for the text of a file that need not exist yet. */
export function runEnvironmentSource(file: string, text: string): unknown {
  const outfile = `${file}.cjs`;
  const { outputFiles } = compileSources({
    stdin: {
      contents: file.endsWith(".json") ? `module.exports = ${text}` : text,
      resolveDir: dirname(file),
      sourcefile: file,
      loader: file.endsWith("ts") ? "ts" : "js",
    },
    absWorkingDir: dirname(file),
    outfile,
    sourcemap: "external",
    alias: ALIASES,
  });
  const output = (end: string): string => outputFiles.find(({ path }) => path.endsWith(end))!.text;
  return selectExportedEnvironment(
    runModuleScript(createModuleScript(output(".cjs"), outfile), outfile, () => output(".map")),
    file,
  );
}

/**
 * Selects the environment from a file's exports: the default export, the only export that looks like an environment, or
 * a JSON file's entire content.
 */
function selectExportedEnvironment(exported: unknown, file: string): unknown {
  const all = Object.entries(exported ?? {});
  const found = all
    .filter(([name]) => name === "default")
    .concat([["", exported], ...all].filter(([, value]) => isEnvironment(value)) as [string, unknown][]);
  if (found.length === 1 || found[0]?.[0] === "default") return found[0][1];
  throw new SourceError(
    `${file}: exports ${found.length > 0 ? `${found.length} environments, ${found.map(([name]) => name).join(" and ")}` : "no environment"}\n` +
      `The file must export exactly one environment, or a default. Nothing was run.\n` +
      `Fix: export default { name: …, nodes: …, … }, as ${resolve(SOURCE_ROOT, "environments/production.ts")} shows`,
  );
}

/** Returns whether a value looks like an environment: an object with `name` and `nodes`. Does not validate it. */
function isEnvironment(value: unknown): boolean {
  return typeof value === "object" && value !== null && "name" in value && "nodes" in value;
}

/**
 * Resolves an environment's relative paths against `folder`, the location of its file, so that they refer to the same
 * files from any working directory.
 */
export function resolveEnvironmentPaths(folder: string, environment: Environment): Environment {
  const { backend, nomad, images } = environment;
  const here = (path: string): string => relative("", resolve(folder, path)) || ".";
  return {
    ...environment,
    backend: backend.kind === "local" ? { ...backend, folder: here(backend.folder) } : backend,
    nomad: { ...nomad, rotationFile: here(nomad.rotationFile), caFile: here(nomad.caFile) },
    images: { ...images, lockFile: images.lockFile && here(images.lockFile) },
  };
}
