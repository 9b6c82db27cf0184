/**
 * Checks how cdktf's CLI called the app, before anything is deleted. The CLI runs Terraform right after
 * the synth, and neither runs it nor deletes a folder if the app fails.
 */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { ProblemError } from "../../contracts/problem";
import type { Environment } from "../../environments/schema";
import { listStackIds, stackFiles } from "./output-folder";
import { requireHarmlessShellSettings } from "./shell-settings";
import { requireNoStrayFiles, STACK_FILES } from "./stack-guard";

type Variables = Readonly<Record<string, string | undefined>>;

/** cdktf's CLI always sets this variable, to "true" or "false". */
const isCdktfCli = (variables: Variables): boolean => variables.SYNTH_HCL_OUTPUT !== undefined;

/** @throws ProblemError for `cdktf synth --hcl`, which reaches the app as SYNTH_HCL_OUTPUT */
export function requireJsonOutput(variables: Variables): void {
  if (variables.SYNTH_HCL_OUTPUT !== "true") return;
  throw new ProblemError(
    "hcl-output",
    {},
    "HCL output (cdktf's --hcl, or SYNTH_HCL_OUTPUT) is not supported: the guardrails and gvfx read the stacks as JSON. Nothing was changed.\n" +
      "Fix: omit --hcl, and unset SYNTH_HCL_OUTPUT. To read the Nomad jobs as HCL: npm run render",
  );
}

/**
 * Refuses what would misdirect the Terraform that cdktf's CLI starts. Does nothing for any other caller.
 * @param outdir the environment's output directory
 */
export function guardCdktfCli(env: Environment, outdir: string, variables: Variables): void {
  if (!isCdktfCli(variables)) return;
  requireHarmlessShellSettings(env, variables);
  for (const stack of listStackIds(outdir)) {
    const folder = join(outdir, "stacks", stack);
    requireNoStrayFiles(folder);
    if (env.backend.kind === "local") requireDefaultWorkspace(folder);
  }
}

/** The files that synth, Terraform and cdktf recreate in a stack's folder. */
const GENERATED_FILES: readonly string[] = [
  ...Object.values(STACK_FILES),
  ".terraform",
  ".terraform.lock.hcl",
  ".gitignore",
  "plan",
  "assets",
];

/**
 * After a synth, cdktf's CLI deletes each folder in its `stacks` that is not a synthesized stack. Refuses if one has
 * other than generated files, such as a state, or the sources under `--output .`.
 * @param outdir the directory that received the stacks
 */
export function requireNoFilesToLose(cdktfOutdir: string, outdir: string, variables: Variables): void {
  const parent = join(cdktfOutdir, "stacks");
  if (!isCdktfCli(variables) || !existsSync(parent)) return;
  const stacks = stackFiles(outdir).map((file) => basename(dirname(file)));
  const folders = readdirSync(parent, { withFileTypes: true })
    .filter((entry) => entry.isDirectory() && !stacks.includes(entry.name))
    .map(({ name }) => join(parent, name))
    .filter((folder) => readdirSync(folder).some((name) => !GENERATED_FILES.includes(name)));
  if (folders.length === 0) return;
  throw new ProblemError(
    "cdktf-would-delete",
    { folders },
    `cdktf would delete ${folders.join(", ")}, because no stack has that name. It was stopped, since not all files there are generated.\n` +
      `Fix: move what you need out of ${parent} and delete the rest, or choose another --output`,
  );
}

function requireDefaultWorkspace(folder: string): void {
  const file = join(folder, ".terraform", "environment");
  const workspace = (existsSync(file) && readFileSync(file, "utf8").trim()) || "default";
  if (workspace === "default") return;
  throw new ProblemError(
    "terraform-workspace",
    { file, workspace },
    `Terraform's workspace "${workspace}" is selected in ${folder}, but the stack's state is in the default one.\n` +
      `A deploy would create everything again, so nothing was done.\nFix: rm ${file}`,
  );
}
