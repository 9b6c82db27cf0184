/**
 * Saves a copy of the npm packages that a release's Convex functions import, so that a rollback does not depend on the
 * app's checkout.
 */
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
} from "node:fs";
import { isBuiltin } from "node:module";
import { dirname, join, relative } from "node:path";
import { ProblemError } from "../../contracts/problem";
import { quoteShellWord } from "../../contracts/shell";
import { readText } from "../../contracts/text-file";
import { listImports } from "../../images/imports.cjs";
import { RELEASE_NODE_MODULES_MARKER_FILE, readFunctionsFolderName } from "../systems/convex/cli";
import { replaceFile } from "../systems/replace-file";

interface PackageSource {
  readonly checkout: string;
  readonly commit: string;
  /** The commit's bun.lock. Without it, the installed versions are not checked. */
  readonly lock: string | undefined;
}

interface Manifest {
  readonly name: string;
  readonly version?: string;
  readonly dependencies?: object;
  readonly peerDependencies?: object;
}

const readManifest = (folder: string): Manifest => JSON.parse(readText(join(folder, "package.json"))) as Manifest;
const PROGRAM = /(?<!\.test|\.spec|\.d)\.[cm]?[jt]sx?$/;

function listFiles(folder: string, pattern: RegExp): string[] {
  const names = existsSync(folder) ? readdirSync(folder, { recursive: true, encoding: "utf8" }) : [];
  return names
    .filter((name) => pattern.test(name) && !name.includes("node_modules/"))
    .map((name) => join(folder, name))
    .filter((file) => statSync(file).isFile());
}

/**
 * Rebuilds node_modules for a release's Convex functions. Workspace packages come from the commit, and others from the
 * operator's checkout.
 * @throws ProblemError if the checkout lacks a version that the commit locks
 */
export function copyConvexFunctionPackages(folder: string, source: PackageSource): void {
  const [modules, staged] = ["node_modules", "node_modules.partial"].map((name) => join(folder, name));
  rmSync(staged, { recursive: true, force: true });
  mkdirSync(staged);
  const workspaces = listFiles(join(folder, "packages"), /\/package\.json$/).map(dirname);
  for (const path of workspaces) rmSync(join(path, "node_modules"), { recursive: true, force: true });
  const importers = new Set([join(folder, readFunctionsFolderName(folder))]);
  for (const importer of importers)
    for (const file of listFiles(importer, PROGRAM))
      for (const imported of listImports(readText(file), file)) {
        const name = /^(@[^/]+\/)?[^/]*/.exec(imported)![0];
        const target = `${join(dirname(file), imported)}/`;
        const workspace = workspaces.find((path) =>
          name.startsWith(".") ? target.startsWith(`${path}/`) : readManifest(path).name === name,
        );
        const destination = workspaces.includes(importer) ? join(importer, "node_modules") : staged;
        if (workspace) importers.add(workspace);
        else if (/^[@\w]/.test(name) && !isBuiltin(name))
          copyPackage(name, join(source.checkout, relative(folder, importer)), destination, source, []);
      }
  for (const workspace of workspaces.filter((path) => importers.has(path))) {
    const link = join(staged, readManifest(workspace).name);
    mkdirSync(dirname(link), { recursive: true });
    symlinkSync(relative(dirname(link), workspace), link);
  }
  replaceFile(join(staged, RELEASE_NODE_MODULES_MARKER_FILE), "");
  rmSync(modules, { force: true });
  renameSync(staged, modules);
}

/**
 * Copies an npm package and its dependencies.
 * @param ancestors the folders of the packages that depend on this one, to detect cycles
 */
function copyPackage(
  name: string,
  importer: string,
  modules: string,
  source: PackageSource,
  ancestors: readonly string[],
): void {
  const { checkout, commit, lock } = source;
  const [installed, copy] = [findInstalled(name, importer), join(modules, name)];
  // Skip the "convex" package, because the platform deploys with its own version of it.
  if (name === "convex" || existsSync(copy) || (installed && ancestors.includes(installed))) return;
  const manifest = installed === undefined ? undefined : readManifest(installed);
  // Ignore a package that is neither installed nor in bun.lock: it is a path alias, an optional peer dependency, or a
  // mistake that the bundler reports.
  if (
    lock !== undefined &&
    (manifest ? !lock.includes(`"${manifest.name}@${manifest.version}"`) : lock.includes(`["${name}@`))
  )
    throw new ProblemError(
      "package-not-locked",
      { name, commit },
      `the Convex functions of ${commit} import ${name}, and the checkout does not have the registry version that this commit's lock file pins\n` +
        `The functions would be deployed with the wrong version of that package.\nFix: in ${quoteShellWord(checkout)}, run git checkout ${commit} && bun install --frozen-lockfile, and repeat the command`,
    );
  if (!installed || !manifest) return;
  cpSync(installed, copy, {
    recursive: true,
    dereference: true,
    filter: (path) => path !== join(installed, "node_modules"),
  });
  for (const dependency of Object.keys({ ...manifest.dependencies, ...manifest.peerDependencies }))
    copyPackage(dependency, installed, join(copy, "node_modules"), source, [...ancestors, installed]);
}

function findInstalled(name: string, folder: string): string | undefined {
  const path = join(folder, "node_modules", name);
  if (existsSync(join(path, "package.json"))) return realpathSync(path);
  return dirname(folder) === folder ? undefined : findInstalled(name, dirname(folder));
}
