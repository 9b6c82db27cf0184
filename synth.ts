/** Writes the stacks of stacks/platform.ts to disk, and removes them again if they fail a guardrail. */
import { readFileSync, rmSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { App } from "cdktf";
import { RESOURCE_RULES, findSecretsInStackJson } from "./constructs/guardrails/guardrails";
import { JOB_RULES } from "./constructs/guardrails/rules";
import { guardCdktfCli, requireJsonOutput, requireNoFilesToLose } from "./constructs/state/cdktf-cli";
import { clearForeignBackendCache } from "./constructs/state/initialization";
import { findMissingState, syncMissingStateGuardFile } from "./constructs/state/missing-state";
import { resolveOutputFolder, stackFiles, synthesizeToOutputFolder } from "./constructs/state/output-folder";
import { danglingReferences } from "./constructs/state/platform-stack";
import { keepStatesOutOfGit, makeStatesPrivate } from "./constructs/state/privacy";
import { writeStatePathOverride } from "./constructs/state/relocated-output";
import { syncStateGuardFile } from "./constructs/state/stack-guard";
import { STACK_IDS } from "./contracts/stacks";
import { requireNoCredentials } from "./environments/credentials";
import { otherEnvironmentsTerraformBackends, requireOwnMachines } from "./environments/load";
import type { Environment } from "./environments/schema";
import { declareStacks } from "./stacks/platform";

export {
  readCaFile,
  readEnvironmentImageLock as imageLock,
  readKeyRotationFile as rotationOf,
} from "./environments/files";
/** @deprecated Use `readCaFile`. */
export { readCaFile as authorityOf } from "./environments/files";
export { declareStacks, STACK_IDS };

type DeclareStacks = (app: App, environment: Environment) => void;

/** Returns the number of guardrail rules that a successful synth has passed. */
export function guardrailCount(): number {
  return JOB_RULES.length + RESOURCE_RULES.length;
}

/**
 * Writes an environment's stacks to `outdir` (default: CDKTF_OUTDIR, or else cdktf.out).
 * @throws Error if a guardrail is violated, after removing the written stacks
 */
export function synthesize(environment: Environment, outdir?: string, declare: DeclareStacks = declareStacks): void {
  requireJsonOutput(process.env);
  const app = new App({ outdir, stackTraces: false });
  declare(app, environment);
  synthesizeGuarded(app);
}

/**
 * Writes an environment's stacks to its own output directory, and prepares their Terraform working directories.
 * @param cdktfOutdir the directory in which cdktf expects the stacks; omit it when cdktf is not the caller
 * @param inspect receives a private directory with the new stacks, before they are moved into place
 * @returns the environment's output directory
 * @throws Error if a guardrail is violated, in which case no stack is left in the directory
 */
export function synthesizeInPlace(
  environment: Environment,
  cdktfOutdir?: string,
  declare?: DeclareStacks,
  inspect?: (outdir: string) => void,
): string {
  // Refuse these first, because a synth that fails removes the previous stacks.
  requireJsonOutput(process.env);
  requireOwnMachines(environment, "synth");
  requireNoCredentials(environment);
  if (cdktfOutdir !== undefined)
    guardCdktfCli(environment, resolveOutputFolder(environment.name, cdktfOutdir), process.env);
  const folder = synthesizeToOutputFolder(
    environment.name,
    (outdir) => {
      synthesize(environment, outdir, declare);
      inspect?.(outdir);
    },
    cdktfOutdir,
  );
  clearForeignBackendCache(folder, STACK_IDS, otherEnvironmentsTerraformBackends(environment.name));
  for (const file of stackFiles(folder)) {
    writeStatePathOverride(environment, join(folder, dirname(file)));
    syncStateGuardFile(environment, join(folder, dirname(file)));
  }
  makeStatesPrivate(environment, folder);
  keepStatesOutOfGit(environment, folder);
  for (const stack of STACK_IDS)
    syncMissingStateGuardFile(join(folder, "stacks", stack), findMissingState(environment, stack, folder));
  if (cdktfOutdir !== undefined) requireNoFilesToLose(cdktfOutdir, folder, process.env);
  return folder;
}

/**
 * Synthesizes an app. Removes its stacks and throws if one violates a guardrail, contains a secret or has a dangling
 * reference.
 */
export function synthesizeGuarded(app: App): void {
  const stackFilePaths = () =>
    stackFiles(app.outdir).map((file) => [basename(dirname(file)), join(app.outdir, file)] as const);
  try {
    app.synth();
  } catch (error) {
    // Remove the stacks written before the error and those from the previous synth, so that none can be deployed by
    // mistake.
    for (const [, file] of stackFilePaths()) rmSync(file);
    // cdktf's message suggests an option that would turn the guardrails off.
    if (error instanceof Error) error.message = error.message.replace(/\s*\n.*'skipValidation: true'.*\s*/, "");
    throw error;
  }
  const stacks = stackFilePaths().map(([stackId, file]) => [stackId, readFileSync(file, "utf8")] as const);
  const violations = [
    ...stacks.flatMap(([stackId, text]) => findSecretsInStackJson(stackId, text)),
    ...danglingReferences(stacks),
  ];
  if (violations.length === 0) return;
  rmSync(app.outdir, { recursive: true });
  throw new Error(violations.join("\n"));
}
