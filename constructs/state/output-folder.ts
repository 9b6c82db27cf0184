/** Manages an environment's output directory, which contains its synthesized stacks and Terraform's working files. */
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmdirSync, rmSync } from "node:fs";
import { basename, dirname, join, relative } from "node:path";
import { writeFileAtomically } from "../../contracts/atomic-file";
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
  for (const file of [...files, MANIFEST]) {
    if (existsSync(join(to, file)) && readFileSync(join(to, file)).equals(readFileSync(join(from, file)))) continue;
    mkdirSync(dirname(join(to, file)), { recursive: true });
    renameSync(join(from, file), join(to, file));
  }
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

/** @deprecated Use {@link synthesizeToOutputFolder}. */
export { synthesizeToOutputFolder as writeInPlace };
