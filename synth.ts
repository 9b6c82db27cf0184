/** The order of the system: four stacks, each after the one that it needs. */
import { readFileSync, rmSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { App } from "cdktf";
import { Guardrails, RESOURCE_RULES, secretsInSynthesized } from "./constructs/guardrails/guardrails";
import { JOB_RULES } from "./constructs/guardrails/rules";
import { requireSecretsDelivered } from "./constructs/jobs/secret-delivery";
import { NomadJob } from "./constructs/nomad/job";
import { STACK_IDS } from "./contracts/stacks";
import { authorityOf, imageLock, rotationOf } from "./environments/files";
import { otherBackends } from "./environments/load";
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

export { authorityOf, imageLock, rotationOf, STACK_IDS };

/** Declares the four stacks of an environment in an app, under the guardrails: so are stacks that are declared before or after. */
export function declareStacks(
  app: App,
  environment: Environment,
  images = imageLock(environment),
  rotation = rotationOf(environment),
): void {
  const lab = environment.lab && new LabStack(app, "lab", { environment, lab: environment.lab });
  const foundation = new FoundationStack(app, "foundation", { environment, rotation, lab: lab?.login });
  if (lab) foundation.addDependency(lab);
  // Known, it is a text of each stack; else what foundation finds out crosses.
  const shared = { environment, images, nomadCaPem: authorityOf(environment) ?? foundation.nomadCaPem };

  const dataPlane = new DataPlaneStack(app, "data-plane", shared);
  dataPlane.addDependency(foundation);

  const application = new AppStack(app, "app", shared);
  application.addDependency(dataPlane);

  const cutover = new CutoverStack(app, "cutover", shared);
  cutover.addDependency(application);

  const constructs = [dataPlane, application, cutover].flatMap((stack) => stack.node.findAll());
  requireSecretsDelivered(
    environment,
    constructs.flatMap((job) => (job instanceof NomadJob ? [job.spec] : [])),
  );

  Guardrails.on(app, {
    protect: environment.protect,
    pairsOverridden: environment.markets.bingxOverride !== undefined,
  });
}

/** How many rules a synth that succeeds has held to. */
export function guardrailCount(): number {
  return JOB_RULES.length + RESOURCE_RULES.length;
}

/**
 * Writes the four stacks of an environment to `outdir` (default: CDKTF_OUTDIR, else cdktf.out).
 * @throws Error when a guardrail is broken; what was written is removed then
 */
export function synthesize(environment: Environment, outdir?: string): void {
  const app = new App({ outdir, stackTraces: false });
  declareStacks(app, environment);
  synthesizeGuarded(app);
}

/**
 * Writes the four stacks of an environment where it keeps them.
 * @param asked folder in which cdktf will look for them. @default it will not
 * @returns the folder
 * @throws Error when a guardrail is broken; no stack is left in the folder then
 */
export function synthesizeInPlace(environment: Environment, asked?: string): string {
  const folder = writeInPlace(environment.name, (outdir) => synthesize(environment, outdir), asked);
  forgetOtherStates(folder, STACK_IDS, otherBackends(environment.name));
  makeStatesPrivate(environment, folder);
  for (const stack of STACK_IDS) setPlanRefusal(join(folder, "stacks", stack), findMissingState(environment, stack));
  return folder;
}

/** Synthesizes an app, and leaves no stack behind when a guardrail is broken or a text holds a secret. */
export function synthesizeGuarded(app: App): void {
  const texts = () => stackFiles(app.outdir).map((file) => [basename(dirname(file)), join(app.outdir, file)] as const);
  try {
    app.synth();
  } catch (error) {
    // Stacks that were written before the breach was found, and those of the last time: neither is what was asked for.
    for (const [, file] of texts()) rmSync(file);
    throw error;
  }
  const stacks = texts().map(([stackId, file]) => [stackId, readFileSync(file, "utf8")] as const);
  const violations = [
    ...stacks.flatMap(([stackId, text]) => secretsInSynthesized(stackId, text)),
    ...danglingReferences(stacks),
  ];
  if (violations.length === 0) return;
  rmSync(app.outdir, { recursive: true });
  throw new Error(violations.join("\n"));
}
