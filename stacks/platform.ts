/** Declares the platform's four Terraform stacks in deployment order, with their policy checks (guardrails). */
import { Annotations, type App, type TerraformStack } from "cdktf";
import { Guardrails } from "../constructs/guardrails/guardrails";
import { requireSecretsDelivered } from "../constructs/jobs/secret-delivery";
import { connectEnvironment } from "../constructs/nomad/environment-jobs";
import { recordImageVersions } from "../constructs/nomad/image-versions";
import { listJobSpecs } from "../constructs/nomad/job";
import { adoptOwnStacks } from "../constructs/state/own-stacks";
import type { ImageLock } from "../contracts/images";
import { findReviewContext } from "../contracts/review-context";
import { INITIAL_KEY_ROTATION_STATE, type Rotation } from "../contracts/rotation";
import { buildSecretCatalog } from "../contracts/secrets";
import { requireNoCredentials } from "../environments/credentials";
import { readCaFile, readEnvironmentImageLock, readKeyRotationFile } from "../environments/files";
import { findPlaceholders } from "../environments/placeholders";
import type { Environment } from "../environments/schema";
import { listEnvironmentWarnings } from "../environments/warnings";
import { loadSandboxStack } from "./add-ons";
import { AppStack } from "./app";
import { CutoverStack } from "./cutover";
import { DataPlaneStack } from "./data-plane";
import { FoundationStack } from "./foundation";
import { isDisposableEnvironment } from "../environments/sandbox";

/** The platform's stacks, in deployment order. Each accepts further resources. */
export interface PlatformStacks {
  readonly foundation: TerraformStack;
  readonly dataPlane: TerraformStack;
  readonly app: TerraformStack;
  readonly cutover: TerraformStack;
}

/**
 * Declares an environment's stacks in `app`, and applies the guardrails to all of its stacks, including those added
 * earlier or later.
 */
export function declareStacks(
  app: App,
  environment: Environment,
  images: ImageLock = readEnvironmentImageLock(environment),
  rotation: Rotation = readKeyRotationFile(environment),
): PlatformStacks {
  requireNoCredentials(environment);
  // A review also ignores the arguments, because an app may pass the content of those files.
  const review = findReviewContext(app);
  if (review) [images, rotation] = [review.images, INITIAL_KEY_ROTATION_STATE];
  const sandbox = isDisposableEnvironment(environment)
    ? loadSandboxStack()!.declareMachines(app, environment)
    : undefined;
  const ca = review ? undefined : readCaFile(environment);
  const foundation = new FoundationStack(app, "foundation", {
    environment,
    rotation,
    importMachines: sandbox?.importMachines,
    deployed: !!ca,
  });
  if (sandbox) foundation.addDependency(sandbox.stack);
  // If the CA certificate is already known, embed it in each stack. Otherwise use a cross-stack reference to
  // foundation's output.
  const shared = { environment, images, nomadCaPem: ca ?? foundation.nomadCaPem };

  const dataPlane = new DataPlaneStack(app, "data-plane", shared);
  dataPlane.addDependency(foundation);

  const application = new AppStack(app, "app", shared);
  application.addDependency(dataPlane);

  const cutover = new CutoverStack(app, "cutover", shared);
  cutover.addDependency(application);

  const jobStacks = [dataPlane, application, cutover];
  requireSecretsDelivered(environment, jobStacks.flatMap(listJobSpecs));
  for (const stack of jobStacks) recordImageVersions(stack, listJobSpecs(stack), images);
  for (const { what, fix } of listEnvironmentWarnings(environment))
    Annotations.of(application).addWarning(`${what}. Fix: ${fix}`);
  const placeholders = findPlaceholders(environment).map(({ path }) => path);
  if (placeholders.length > 0)
    Annotations.of(foundation).addWarning(
      `"${environment.name}" still has ${placeholders.length} placeholder values from the example, such as ${placeholders[0]}, ` +
        "so it cannot be deployed. Fix: run gvfx init, or replace them; npm start lists them",
    );

  connectEnvironment(application, environment);
  Guardrails.on(app, {
    environment,
    protect: environment.protect,
    secrets: buildSecretCatalog(environment),
    pairsOverridden: environment.markets.bingxOverride !== undefined,
  });
  for (const stack of [foundation, ...jobStacks]) stack.markDeclared();
  adoptOwnStacks(app, environment);
  return { foundation, dataPlane, app: application, cutover };
}
