/** Returns the programs in runtime/ as the text of a job's templates. */
import { SOURCE_ROOT } from "../../environments/source-root";
import { loadShellScript } from "../shell-script";
import { BUNDLES, loadBundle, type BundleName } from "./runtime-bundle.cjs";

/** Checked for staleness once per process, because jobs and guardrails read a bundle repeatedly. */
const bundleTexts = new Map<BundleName, string>();

function readBundle(output: string): string {
  const name = (Object.keys(BUNDLES) as BundleName[]).find((name) => BUNDLES[name].output === output);
  if (!name) throw new Error(`runtime/${output} is not a bundle. Fix: add it to constructs/jobs/runtime-bundle.cjs`);
  if (!bundleTexts.has(name)) bundleTexts.set(name, loadBundle(SOURCE_ROOT, name).text);
  return bundleTexts.get(name)!;
}

/** Returns a bundle, or a shell script without its comments. @param file relative to runtime/, such as "backup.mjs" */
export function programText(file: string): string {
  const text = file.endsWith(".sh") ? loadShellScript(`runtime/${file}`) : readBundle(file);
  if (text.includes("{{"))
    throw new Error(
      `runtime/${file} contains two opening braces in a row, which Nomad would parse as a template delimiter. Fix: split that expression`,
    );
  return text;
}

/** Returns a program's files by name. Each program is one file. @param folder relative to runtime/ */
export function programModules(folder: string): Readonly<Record<string, string>> {
  return { [`${folder}.mjs`]: programText(`${folder}.mjs`) };
}
