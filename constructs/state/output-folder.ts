/** The folder where an environment keeps its synthesized stacks, and Terraform what it needs for them. */
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmdirSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { basename, dirname, join, relative } from "node:path";
import { CDKTF_FOLDER, outputFolder } from "../../environments/output";

/**
 * Puts what a synth writes into the environment's own folder.
 * @param synthesize writes the stacks to a folder that it is given
 * @param asked folder in which cdktf will look. In its default, `cdktf.out`, it finds a manifest that points to the environment's folder; any other takes the stacks itself. @default nobody looks
 * @returns the folder
 * @throws what the synth throws; no stack is left in the folder then
 */
export function writeInPlace(environment: string, synthesize: (outdir: string) => void, asked?: string): string {
  const own =
    asked === undefined
      ? outputFolder(environment)
      : basename(asked) === CDKTF_FOLDER
        ? join(dirname(asked), outputFolder(environment))
        : asked;
  mkdirSync(own, { recursive: true });
  const beside = mkdtempSync(join(own, ".synth-"));
  try {
    synthesize(beside);
    replaceStacks(beside, own);
  } catch (error) {
    for (const file of stackFiles(own)) rmSync(join(own, file));
    throw error;
  } finally {
    rmSync(beside, { recursive: true, force: true });
    if (readdirSync(own).length === 0) rmdirSync(own);
  }
  if (asked !== undefined && join(own) !== join(asked)) pointTo(own, asked);
  return own;
}

/** Terraform may be reading what lies there: a text that is the same is left alone, another is there at once. */
function replaceStacks(from: string, to: string): void {
  const files = stackFiles(from);
  for (const gone of stackFiles(to).filter((file) => !files.includes(file))) rmSync(join(to, gone));
  for (const file of [...files, MANIFEST]) {
    if (existsSync(join(to, file)) && readFileSync(join(to, file)).equals(readFileSync(join(from, file)))) continue;
    mkdirSync(dirname(join(to, file)), { recursive: true });
    renameSync(join(from, file), join(to, file));
  }
}

/** Paths of the stacks' texts below an output folder. */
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

/** Writes a manifest to the folder where cdktf looks, with the paths of another folder's stacks. */
function pointTo(own: string, asked: string): void {
  const manifest = JSON.parse(readFileSync(join(own, MANIFEST), "utf8")) as Manifest;
  for (const stack of Object.values(manifest.stacks)) {
    for (const path of STACK_PATHS) stack[path] = join(relative(asked, own), stack[path]);
  }
  mkdirSync(asked, { recursive: true });
  writeFileSync(join(asked, MANIFEST), `${JSON.stringify(manifest, null, 2)}\n`);
}
