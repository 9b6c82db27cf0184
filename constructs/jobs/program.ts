/** Loads the programs in runtime/ as text, for embedding in the templates of Nomad jobs. */
import { SOURCE_ROOT } from "../../environments/source-root";
import { loadShellScript } from "../shell-script";
import { BUNDLES, loadBundle, type BundleName } from "./runtime-bundle.cjs";

/**
 * Cache of the esbuild bundles' text, by bundle name. Jobs and guardrails read a bundle repeatedly, so it is checked
 * for staleness only once per process.
 */
const bundleTexts = new Map<BundleName, string>();

function readBundle(output: string): string {
  const name = (Object.keys(BUNDLES) as BundleName[]).find((name) => BUNDLES[name].output === output);
  if (!name)
    throw new Error(
      `runtime/${output} is not the output of any esbuild bundle. Fix: add it to constructs/jobs/runtime-bundle.cjs`,
    );
  if (!bundleTexts.has(name)) bundleTexts.set(name, loadBundle(SOURCE_ROOT, name).text);
  return bundleTexts.get(name)!;
}

/**
 * Returns the text of a program in runtime/: an esbuild bundle, or a shell script without its comments.
 * @param file relative to runtime/, such as "backup.mjs"
 */
export function readRuntimeProgram(file: string): string {
  const text = file.endsWith(".sh") ? loadShellScript(`runtime/${file}`) : readBundle(file);
  if (text.includes("{{"))
    throw new Error(
      `runtime/${file} contains two opening braces in a row, which Nomad would parse as a template delimiter. Fix: split that expression`,
    );
  return text;
}

/**
 * Returns a runtime program's bundled source text, keyed by its only file name, `<folder>.mjs`.
 * @param folder the program's folder, relative to runtime/
 */
export function readRuntimeProgramFiles(folder: string): Readonly<Record<string, string>> {
  return { [`${folder}.mjs`]: readRuntimeProgram(`${folder}.mjs`) };
}
