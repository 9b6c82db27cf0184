/** Turns synthesized stacks into an environment's Terraform working directories. */
import { readFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { STACK_IDS } from "../../contracts/stacks";
import { requireNoCredentials } from "../../environments/credentials";
import { otherEnvironmentsTerraformBackends, requireOwnMachines } from "../../environments/load";
import type { Environment } from "../../environments/schema";
import { guardCdktfCli, requireJsonOutput, requireNoFilesToLose } from "./cdktf-cli";
import { clearForeignBackendCache } from "./initialization";
import { findMissingState, syncMissingStateGuardFile } from "./missing-state";
import { listStackIds, resolveOutputFolder, stackFiles, synthesizeToOutputFolder } from "./output-folder";
import { keepStatesOutOfGit, makeStatesPrivate } from "./privacy";
import { writeStatePathOverride } from "./relocated-output";
import { syncStateGuardFile } from "./stack-guard";
import { usesEnvironmentBackend } from "./state-location";
import { findUnsavedState } from "./unsaved-state";

/**
 * Moves new stacks into the environment's output directory, and adds the guards of their states.
 * @param write writes the stacks to the given directory. If it throws, no stack is left in the output directory
 * @param variables this process's environment variables
 * @param cdktfOutdir the directory in which cdktf expects the stacks; omit it when cdktf is not the caller
 * @returns the environment's output directory
 */
export function installStacks(
  environment: Environment,
  write: (outdir: string) => void,
  variables: Readonly<Record<string, string | undefined>>,
  cdktfOutdir?: string,
): string {
  // Refuse these first, because a synth that fails removes the previous stacks.
  requireJsonOutput(variables);
  requireOwnMachines(environment, "synth");
  requireNoCredentials(environment);
  if (cdktfOutdir !== undefined)
    guardCdktfCli(environment, resolveOutputFolder(environment.name, cdktfOutdir), variables);
  const folder = synthesizeToOutputFolder(environment.name, write, cdktfOutdir);
  clearForeignBackendCache(folder, listStackIds(folder), otherEnvironmentsTerraformBackends(environment.name));
  makeStatesPrivate(environment, folder);
  for (const file of stackFiles(folder)) guardState(environment, folder, file);
  keepStatesOutOfGit(environment, folder);
  if (cdktfOutdir !== undefined) requireNoFilesToLose(cdktfOutdir, folder, variables);
  return folder;
}

function guardState(environment: Environment, outdir: string, file: string): void {
  const [stack, folder] = [basename(dirname(file)), join(outdir, dirname(file))];
  writeStatePathOverride(environment, folder);
  syncStateGuardFile(environment, folder);
  // A stack with a backend of its own does not need the environment's states on this machine.
  const needsStates =
    STACK_IDS.some((id) => id === stack) ||
    usesEnvironmentBackend(environment, stack, JSON.parse(readFileSync(join(outdir, file), "utf8")) as object);
  syncMissingStateGuardFile(
    folder,
    needsStates ? findMissingState(environment, stack, outdir) : findUnsavedState(environment, stack, folder),
  );
}
