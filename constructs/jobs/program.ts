/** Programs of runtime/, as a job's templates take them to a node. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { SOURCES } from "../../environments/place";
import { BUNDLES, loadBundle, type BundleName } from "./runtime-bundle.cjs";

const RUNTIME = join(SOURCES, "runtime");

const bundles = new Map<BundleName, ReturnType<typeof loadBundle>>();

/** The bundle that a file below runtime/ names, if any. Validated once per process: jobs and guardrails read it repeatedly. */
function findBundle(file: string): ReturnType<typeof loadBundle> | undefined {
  const name = (Object.keys(BUNDLES) as BundleName[]).find((name) => file === `${name}.mjs`);
  if (!name) return undefined;
  if (!bundles.has(name)) bundles.set(name, loadBundle(SOURCES, name));
  return bundles.get(name);
}

/** @param file below runtime/, "worker-lease.mjs" */
export function programText(file: string): string {
  const text = findBundle(file)?.text ?? readFileSync(join(RUNTIME, file), "utf8");
  if (text.includes("{{"))
    throw new Error(
      `runtime/${file} contains two opening braces in a row: Nomad would parse them as a template delimiter; put a space between them`,
    );
  return text;
}

/** A program of several modules, by their names. @param folder below runtime/ */
export function programModules(folder: string): Readonly<Record<string, string>> {
  const names = readdirSync(join(RUNTIME, folder))
    .filter((name) => name.endsWith(".mjs"))
    .sort();
  return Object.fromEntries(names.map((name) => [name, programText(join(folder, name))]));
}
