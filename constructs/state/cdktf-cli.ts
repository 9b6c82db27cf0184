/**
 * Checks how cdktf's CLI called the app, before synth writes or deletes anything. The CLI runs Terraform right after
 * the synth, and neither runs it nor deletes a folder if the app fails.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { ProblemError } from "../../contracts/problem";
import { STACK_IDS } from "../../contracts/stacks";
import type { Environment } from "../../environments/schema";
import { requireHarmlessShellSettings } from "./shell-settings";
import { requireNoStrayFiles } from "./stack-guard";

type Variables = Readonly<Record<string, string | undefined>>;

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
  // The CLI always sets this variable, to "true" or "false".
  if (variables.SYNTH_HCL_OUTPUT === undefined) return;
  requireHarmlessShellSettings(env, variables);
  for (const stack of STACK_IDS) {
    const folder = join(outdir, "stacks", stack);
    requireNoStrayFiles(folder);
    if (env.backend.kind === "local") requireDefaultWorkspace(folder);
  }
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
