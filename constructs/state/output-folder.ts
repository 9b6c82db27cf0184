/** Manages an environment's output directory, which contains its synthesized stacks and Terraform's working files. */
import {
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmdirSync,
  rmSync,
} from "node:fs";
import { basename, dirname, join, relative } from "node:path";
import { writeFileAtomically } from "../../contracts/atomic-file";
import { STACK_IDS } from "../../contracts/stacks";
import { CDKTF_FOLDER, outputFolder } from "../../environments/output";

/**
 * Runs a synth and moves the result into the environment's output directory.
 * @param synthesize writes the stacks to the given directory
 * @param cdktfOutdir directory that cdktf will read. If it is `cdktf.out`, it receives only a manifest that points to
 * the environment's directory; any other directory receives the stacks.
 * @default none, for callers other than the cdktf CLI
 * @returns the directory that contains the stacks
 * @throws the synth's error, after removing all stack files from the directory
 */
export function synthesizeToOutputFolder(
  environment: string,
  synthesize: (outdir: string) => void,
  cdktfOutdir?: string,
): string {
  const own = resolveOutputFolder(environment, cdktfOutdir);
  mkdirSync(own, { recursive: true });
  const tempDir = mkdtempSync(join(own, ".synth-"));
  try {
    synthesize(tempDir);
    replaceStacks(tempDir, own);
  } catch (error) {
    for (const file of stackFiles(own)) rmSync(join(own, file));
    throw error;
  } finally {
    rmSync(tempDir, { recursive: true, force: true });
    if (readdirSync(own).length === 0) rmdirSync(own);
  }
  if (cdktfOutdir !== undefined && join(own) !== join(cdktfOutdir)) writeRedirectManifest(own, cdktfOutdir);
  return own;
}

/** Returns the directory that receives the stacks; see {@link synthesizeToOutputFolder}. */
export function resolveOutputFolder(environment: string, cdktfOutdir?: string): string {
  if (cdktfOutdir === undefined) return outputFolder(environment);
  return basename(cdktfOutdir) === CDKTF_FOLDER ? join(dirname(cdktfOutdir), outputFolder(environment)) : cdktfOutdir;
}

/**
 * Moves synthesized stacks into place. Terraform may be reading them, so unchanged files are left alone and changed
 * files are replaced atomically.
 */
function replaceStacks(from: string, to: string): void {
  const files = stackFiles(from);
  for (const obsolete of stackFiles(to).filter((file) => !files.includes(file))) rmSync(join(to, obsolete));
  for (const folder of files.map((file) => dirname(file))) replaceAssets(join(from, folder), join(to, folder));
  for (const file of [...files, MANIFEST]) moveIfChanged(from, to, file);
}

/** Moves a stack's TerraformAssets and local modules into place. Unchanged files are left alone, as for the stack. */
function replaceAssets(from: string, to: string): void {
  const [added, old] = [listAssets(from), listAssets(to)];
  for (const [path, isFolder] of old)
    if (added.get(path) !== isFolder) rmSync(join(to, path), { recursive: true, force: true });
  for (const [path, isFolder] of added) {
    if (isFolder) mkdirSync(join(to, path), { recursive: true });
    else moveIfChanged(from, to, path);
  }
}

/** Maps each path in a stack's assets folder, parents first, to whether it is a folder. */
function listAssets(folder: string, path = "assets"): Map<string, boolean> {
  const stat = lstatSync(join(folder, path), { throwIfNoEntry: false });
  if (!stat?.isDirectory()) return new Map(stat ? [[path, false]] : []);
  const children = readdirSync(join(folder, path)).flatMap((name) => [...listAssets(folder, join(path, name))]);
  return new Map([[path, true], ...children]);
}

function moveIfChanged(from: string, to: string, file: string): void {
  const [source, target] = [join(from, file), join(to, file)];
  if (isSameFile(source, target)) return;
  mkdirSync(dirname(target), { recursive: true });
  renameSync(source, target);
}

function isSameFile(a: string, b: string): boolean {
  const [first, second] = [a, b].map((file) => lstatSync(file, { throwIfNoEntry: false }));
  if (!first?.isFile() || !second?.isFile()) return false;
  return (first.mode & 0o100) === (second.mode & 0o100) && readFileSync(a).equals(readFileSync(b));
}

/** Returns the IDs of the platform's stacks, followed by those of the other stacks that are synthesized in `outdir`. */
export function listStackIds(outdir: string): string[] {
  return [...new Set([...STACK_IDS, ...stackFiles(outdir).map((file) => basename(dirname(file)))])];
}

/** Returns the paths of the stacks' cdk.tf.json files, relative to the output directory. */
export function stackFiles(outdir: string): string[] {
  const folder = join(outdir, "stacks");
  const files = (existsSync(folder) ? readdirSync(folder) : []).map((stackId) =>
    join("stacks", stackId, "cdk.tf.json"),
  );
  return files.filter((file) => existsSync(join(outdir, file)));
}

const MANIFEST = "manifest.json";
const STACK_PATHS = ["workingDirectory", "synthesizedStackPath", "stackMetadataPath"] as const;

interface Manifest {
  readonly stacks: Readonly<Record<string, Record<(typeof STACK_PATHS)[number], string>>>;
}

/** Writes a manifest to the directory that cdktf reads, pointing to the stacks in the environment's own directory. */
function writeRedirectManifest(own: string, cdktfOutdir: string): void {
  const manifest = JSON.parse(readFileSync(join(own, MANIFEST), "utf8")) as Manifest;
  for (const stack of Object.values(manifest.stacks)) {
    for (const path of STACK_PATHS) stack[path] = join(relative(cdktfOutdir, own), stack[path]);
  }
  writeFileAtomically(join(cdktfOutdir, MANIFEST), `${JSON.stringify(manifest, null, 2)}\n`);
}
