/** An environment in a file of its own, wherever it lies. */
import { readFileSync, statSync } from "node:fs";
import { dirname, relative, resolve } from "node:path";
import { decoded } from "../contracts/text-file";
import { compiled, evaluated, SourceError, wrapped } from "./compile.cjs";
import { SOURCES } from "./place";
import type { Environment } from "./schema";

const PACKAGE = "tv-goldviewfx-platform";

/** Whether GVFX_ENV says a path, and no name. */
export function isPath(selector: string): boolean {
  return /[./]/.test(selector);
}

/**
 * What a file says. It may import the platform's own files as "tv-goldviewfx-platform/environments/…", wherever it lies.
 * @throws SourceError when there is none, or it cannot be run
 */
export function readEnvironmentFile(file: string): unknown {
  if (!statSync(file, { throwIfNoEntry: false })?.isFile())
    throw new SourceError(
      `${file}: no such file\n` +
        `GVFX_ENV contains "/" or ".", so it is treated as the path of an environment file.\n` +
        `Fix: GVFX_ENV=<path of a .ts, .js or .json file>, or a name without them`,
    );
  const text = decoded(readFileSync(file));
  const outfile = `${file}.cjs`;
  const { outputFiles } = compiled({
    stdin: {
      contents: file.endsWith(".json") ? `module.exports = ${text}` : text,
      resolveDir: dirname(file),
      sourcefile: file,
      loader: file.endsWith("ts") ? "ts" : "js",
    },
    absWorkingDir: dirname(file),
    outfile,
    sourcemap: "external",
    // The second is for a copy of production.ts outside this package.
    alias: { [PACKAGE]: SOURCES, "#former-production": resolve(SOURCES, "environments/former-production.ts") },
  });
  const output = (end: string): string => outputFiles.find(({ path }) => path.endsWith(end))!.text;
  return environmentIn(
    evaluated(wrapped(output(".cjs"), outfile), outfile, () => output(".map")),
    file,
  );
}

/** The default export, the only one that looks like an environment, or the whole of a JSON file. */
function environmentIn(exported: unknown, file: string): unknown {
  const all = Object.entries(exported ?? {});
  const found = all
    .filter(([name]) => name === "default")
    .concat([["", exported], ...all].filter(([, value]) => isEnvironment(value)) as [string, unknown][]);
  if (found.length === 1 || found[0]?.[0] === "default") return found[0][1];
  throw new SourceError(
    `${file}: exports ${found.length > 0 ? `${found.length} environments, ${found.map(([name]) => name).join(" and ")}` : "no environment"}\n` +
      `The file must export exactly one environment, or a default. Nothing was run.\n` +
      `Fix: export default { name: …, nodes: …, … }, as ${resolve(SOURCES, "environments/production.ts")} shows`,
  );
}

/** It may have errors, which are told later. */
function isEnvironment(value: unknown): boolean {
  return typeof value === "object" && value !== null && "name" in value && "nodes" in value;
}

/** The environment of a file: its relative paths are meant from that file, and from wherever one works they are the same. */
export function seenFrom(folder: string, environment: Environment): Environment {
  const { backend, nomad, images } = environment;
  const here = (path: string): string => relative("", resolve(folder, path)) || ".";
  return {
    ...environment,
    backend: backend.kind === "local" ? { ...backend, folder: here(backend.folder) } : backend,
    nomad: { ...nomad, rotationFile: here(nomad.rotationFile), authorityFile: here(nomad.authorityFile) },
    images: { ...images, lockFile: images.lockFile && here(images.lockFile) },
  };
}
