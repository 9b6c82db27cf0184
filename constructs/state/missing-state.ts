/**
 * Detects a lost Terraform state. If Nomad's CA file exists, the foundation stack has been deployed, so an empty state
 * means that the state was lost.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { ProblemError } from "../../contracts/problem";
import { outputFolder } from "../../environments/output";
import type { Environment } from "../../environments/schema";
import { STACK_FILES, syncPlanConditions } from "./stack-guard";
import { findUnsavedState } from "./unsaved-state";
import { isSandboxStack } from "../../environments/sandbox";

/**
 * Returns the error for a deployed environment whose foundation stack has no Terraform state.
 * @param state expected location of that state
 */
export function missingStateError({ name, nomad: { caFile } }: Environment, state: string): ProblemError {
  return new ProblemError(
    "state-missing",
    { state, caFile },
    `The state of foundation (${state}) is missing or empty, but ${caFile} shows that "${name}" was deployed.\n` +
      `A deploy would replace the cluster's CA, keys and tokens.\n` +
      `Fix: restore the state from the recovery kit (gvfx kit restore FILE) or from the machine that deployed it. Only if the cluster no longer exists, delete ${caFile}.`,
  );
}

/**
 * Returns an error if Terraform failed to save a stack's state, or if a deployed environment's local state is missing.
 * The state counts as missing only if the states of both `stack` and the foundation stack are empty.
 * @param outdir the environment's output directory
 */
export function findMissingState(
  env: Environment,
  stack: string,
  outdir = outputFolder(env.name),
): ProblemError | undefined {
  const unsaved = findUnsavedState(env, stack, join(outdir, "stacks", stack));
  if (unsaved) return unsaved;
  const { backend, nomad } = env;
  if (backend.kind !== "local" || isSandboxStack(stack) || !existsSync(nomad.caFile)) return undefined;
  const files = ["foundation", stack].map((id) => join(backend.folder, `${id}.tfstate`));
  return files.every(isStateEmpty) ? missingStateError(env, files[0]) : undefined;
}

export function isStateEmpty(file: string): boolean {
  if (!existsSync(file)) return true;
  try {
    const { resources = [] } = JSON.parse(readFileSync(file, "utf8").trim() || "{}") as { resources?: unknown[] };
    return resources.length === 0;
  } catch {
    // Do not report an unreadable state as missing, because Terraform itself rejects it.
    return false;
  }
}

/**
 * Writes a file that makes Terraform refuse to plan a stack, or removes it if there is no problem. Failing the synth is
 * not an option: it also runs without a deploy, and must work in a fresh clone, which has no state.
 * @param folder directory of the synthesized stack
 */
export function syncMissingStateGuardFile(folder: string, problem: Error | undefined): void {
  const conditions = problem ? [{ condition: "false", message: problem.message }] : [];
  syncPlanConditions(join(folder, STACK_FILES.missingState), "state_exists", conditions);
}
