/** Declares and synthesizes the four stacks in dependency order: foundation, data-plane, app and cutover. */
import { readFileSync, rmSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { Annotations, App } from "cdktf";
import { Guardrails, RESOURCE_RULES, secretsInSynthesized } from "./constructs/guardrails/guardrails";
import { JOB_RULES } from "./constructs/guardrails/rules";
import { requireSecretsDelivered } from "./constructs/jobs/secret-delivery";
import { recordImageVersions } from "./constructs/nomad/image-versions";
import { NomadJob } from "./constructs/nomad/job";
import { secretsOf } from "./contracts/secrets";
import { STACK_IDS } from "./contracts/stacks";
import { authorityOf, imageLock, rotationOf } from "./environments/files";
import { otherEnvironmentsTerraformBackends } from "./environments/load";
import type { Environment } from "./environments/schema";
import { forgetOtherStates } from "./constructs/state/initialization";
import { stackFiles, writeInPlace } from "./constructs/state/output-folder";
import { danglingReferences } from "./constructs/state/platform-stack";
import { findMissingState, setPlanRefusal } from "./constructs/state/missing-state";
import { makeStatesPrivate } from "./constructs/state/privacy";
import { AppStack } from "./stacks/app";
import { CutoverStack } from "./stacks/cutover";
import { DataPlaneStack } from "./stacks/data-plane";
import { FoundationStack } from "./stacks/foundation";
import { LabStack } from "./stacks/lab";
import { listEnvironmentWarnings } from "./environments/warnings";

export { authorityOf, imageLock, rotationOf, STACK_IDS };

/**
 * Declares an environment's stacks in `app`, and applies the guardrails to all of its stacks, including those added
 * earlier or later.
 */
export function declareStacks(
  app: App,
  environment: Environment,
  images = imageLock(environment),
  rotation = rotationOf(environment),
): void {
  const lab = environment.lab && new LabStack(app, "lab", { environment, lab: environment.lab });
  const foundation = new FoundationStack(app, "foundation", { environment, rotation, lab: lab?.login });
  if (lab) foundation.addDependency(lab);
  // If the CA certificate is already known, embed it in each stack. Otherwise use a cross-stack reference to
  // foundation's output.
  const shared = { environment, images, nomadCaPem: authorityOf(environment) ?? foundation.nomadCaPem };

  const dataPlane = new DataPlaneStack(app, "data-plane", shared);
  dataPlane.addDependency(foundation);

  const application = new AppStack(app, "app", shared);
  application.addDependency(dataPlane);
  for (const { what, fix } of listEnvironmentWarnings(environment))
    Annotations.of(application).addWarning(`${what}. Fix: ${fix}`);

  const cutover = new CutoverStack(app, "cutover", shared);
  cutover.addDependency(application);

  const jobStacks = [dataPlane, application, cutover];
  const jobs = jobStacks.map(({ node }) =>
    node.findAll().flatMap((job) => (job instanceof NomadJob ? [job.spec] : [])),
  );
  requireSecretsDelivered(environment, jobs.flat());
  for (const [index, stack] of jobStacks.entries()) recordImageVersions(stack, jobs[index], images);

  Guardrails.on(app, {
    protect: environment.protect,
    secrets: secretsOf(environment),
    pairsOverridden: environment.markets.bingxOverride !== undefined,
  });
}

/** Returns the number of guardrail rules that a successful synth has passed. */
export function guardrailCount(): number {
  return JOB_RULES.length + RESOURCE_RULES.length;
}

/**
 * Writes an environment's stacks to `outdir` (default: CDKTF_OUTDIR, or else cdktf.out).
 * @throws Error if a guardrail is violated, after removing the written stacks
 */
export function synthesize(environment: Environment, outdir?: string): void {
  const app = new App({ outdir, stackTraces: false });
  declareStacks(app, environment);
  synthesizeGuarded(app);
}

/**
 * Writes an environment's stacks to its own output directory, and prepares their Terraform working directories.
 * @param cdktfOutdir the directory in which cdktf expects the stacks; omit it when cdktf is not the caller
 * @returns the environment's output directory
 * @throws Error if a guardrail is violated, in which case no stack is left in the directory
 */
export function synthesizeInPlace(environment: Environment, cdktfOutdir?: string): string {
  const folder = writeInPlace(environment.name, (outdir) => synthesize(environment, outdir), cdktfOutdir);
  forgetOtherStates(folder, STACK_IDS, otherEnvironmentsTerraformBackends(environment.name));
  makeStatesPrivate(environment, folder);
  for (const stack of STACK_IDS) setPlanRefusal(join(folder, "stacks", stack), findMissingState(environment, stack));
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
    ...stacks.flatMap(([stackId, text]) => secretsInSynthesized(stackId, text)),
    ...danglingReferences(stacks),
  ];
  if (violations.length === 0) return;
  rmSync(app.outdir, { recursive: true });
  throw new Error(violations.join("\n"));
}
