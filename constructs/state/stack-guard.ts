/** Guards a stack's folder, for any caller of Terraform. */
import { existsSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { writeFileAtomically } from "../../contracts/atomic-file";
import { ProblemError } from "../../contracts/problem";
import type { Environment } from "../../environments/schema";
import { ERRORED_STATE_FILE } from "./unsaved-state";

/** The configuration files that synth and gvfx write into a stack's folder. */
export const STACK_FILES = {
  stack: "cdk.tf.json",
  guard: "state-guard.tf.json",
  missingState: "missing-state.tf.json",
  statePaths: "state_override.tf.json",
  removedTags: "removed-device-tags.tf.json",
} as const;

/** Matches the files that Terraform or OpenTofu loads from its working directory without being asked. */
const LOADED_FILE = /^[^.].*\.(tf|tofu)(\.json)?$|(^terraform|\.auto)\.tfvars(\.json)?$/;

/** @throws ProblemError if Terraform would load a file that is not part of the synthesized stack */
export function requireNoStrayFiles(folder: string): void {
  const own: readonly string[] = Object.values(STACK_FILES);
  const files = (existsSync(folder) ? readdirSync(folder) : [])
    .filter((name) => LOADED_FILE.test(name) && !own.includes(name))
    .map((name) => join(folder, name));
  if (files.length === 0) return;
  throw new ProblemError(
    "stray-terraform-files",
    { files },
    `Terraform would load ${files.join(", ")}, which synth did not write.\n` +
      `Such a file can change the state's location or any resource, past the guardrails, so nothing was done.\n` +
      `Fix: move it out of ${folder}, and make the change in the environment file or in main.ts`,
  );
}

interface PlanCondition {
  /** A Terraform expression. */
  readonly condition: string;
  readonly message: string;
}

/**
 * Writes a file that makes Terraform refuse to plan unless all conditions hold, or removes it if there are none. It
 * declares only a variable, which adds no resource or output. A separate file keeps cdk.tf.json the same everywhere.
 */
export function syncPlanConditions(file: string, variable: string, conditions: readonly PlanCondition[]): void {
  if (conditions.length === 0) return rmSync(file, { force: true });
  // A validation must refer to its variable. Comparing it with itself leaves a TF_VAR_ value no effect.
  const validation = conditions.map(({ condition, message }) => ({
    condition: `\${var.${variable} == var.${variable} && ${condition}}`,
    error_message: message.replace(/([$%])\{/g, "$1$1{"),
  }));
  const text = JSON.stringify({ variable: { [variable]: { default: false, validation } } }, null, 2);
  if (!existsSync(file) || readFileSync(file, "utf8") !== text) writeFileAtomically(file, text);
}

/**
 * Keeps `cdktf --skip-synth` and plain Terraform, which run none of our code, on the stack's local state. A `cloud`
 * block needs no guard: it names its workspace, and Terraform refuses any other.
 */
export function syncStateGuardFile({ backend }: Environment, folder: string): void {
  const conditions = [
    {
      condition: 'terraform.workspace == "default"',
      message:
        "This stack's state is in the default workspace. Any other starts empty, and would create everything again.\n" +
        "Fix: unset TF_WORKSPACE, and run: terraform workspace select default",
    },
    {
      condition: `!fileexists("${ERRORED_STATE_FILE}")`,
      message:
        `Terraform failed to save this stack's state, and left ${ERRORED_STATE_FILE}.\n` +
        "Fix: run gvfx diff, which prints the command that recovers the state.",
    },
  ];
  syncPlanConditions(join(folder, STACK_FILES.guard), "state_guard", backend.kind === "local" ? conditions : []);
}
