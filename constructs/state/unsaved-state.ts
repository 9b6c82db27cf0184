/**
 * Detects a state that Terraform failed to save, as on a full disk. Terraform truncates a state before it rewrites it,
 * and ignores both an empty file and its own fallback, errored.tfstate, so its next plan would recreate resources.
 */
import { existsSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { ProblemError } from "../../contracts/problem";
import { quoteIfNeeded, sh } from "../../contracts/shell";
import type { Environment } from "../../environments/schema";

/** The file in a stack's folder to which Terraform writes a state that the backend did not take. */
export const ERRORED_STATE_FILE = "errored.tfstate";

/**
 * Returns an error if a stack's stored state is not its latest one.
 * @param folder the stack's folder
 */
export function findUnsavedState({ backend }: Environment, stack: string, folder: string): ProblemError | undefined {
  const state = backend.kind === "local" ? join(backend.folder, `${stack}.tfstate`) : undefined;
  const errored = join(folder, ERRORED_STATE_FILE);
  const problem = (file: string, evidence: string, fix: string): ProblemError =>
    new ProblemError(
      "state-unsaved",
      { stack, file },
      `Terraform failed to save the state of ${stack}: ${evidence}.\n` +
        `A plan from the stored state could create resources a second time, so nothing was done.\nFix: ${fix}`,
    );
  if (existsSync(errored)) return problem(errored, `it left ${errored}`, describeRecovery(folder, state));
  if (state && statSync(state, { throwIfNoEntry: false })?.size === 0 && readSerial(`${state}.backup`) !== undefined)
    return problem(
      state,
      `${state} is empty`,
      sh`cp ${state}.backup ${state}` + `, and review the next plan: the backup lacks the last apply's changes`,
    );
  return undefined;
}

/** @param state the local state file; undefined with HCP Terraform */
function describeRecovery(folder: string, state: string | undefined): string {
  const errored = join(folder, ERRORED_STATE_FILE);
  const serial = readSerial(errored);
  if (serial === undefined)
    return (
      `that file is incomplete. If a deploy still waits for disk space, free some. Otherwise Terraform printed the state: ` +
      `save that JSON as ${errored}, and repeat this command. Only if it is lost, delete the file, and review the next plan`
    );
  if (state === undefined)
    return `terraform -chdir=${quoteIfNeeded(folder)} state push ${ERRORED_STATE_FILE}, unless the workspace has a newer state; then delete ${errored}`;
  return (readSerial(state) ?? 0) > serial ? `${state} is newer, so delete ${errored}` : sh`mv ${errored} ${state}`;
}

/** Returns a state file's serial; undefined if the file is missing or incomplete. */
function readSerial(file: string): number | undefined {
  try {
    return (JSON.parse(readFileSync(file, "utf8")) as { readonly serial?: number }).serial;
  } catch {
    return undefined;
  }
}
