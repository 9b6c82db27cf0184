/** Synthesizes the stacks that a release deploys. */
import { join } from "node:path";
import { STACK_FILES } from "../../constructs/state/stack-guard";
import { APP_IMAGE_ROLES } from "../../contracts/images";
import { ProblemError } from "../../contracts/problem";
import { JOBS } from "../../contracts/services";
import { outputFolder } from "../../environments/output";
import type { Environment } from "../../environments/schema";
import type { AppImages } from "../systems/app/release-history";
import { replaceFile } from "../systems/replace-file";
import { synthesizeCached, type SynthResult } from "../systems/terraform/synth-cache";

/**
 * Synthesizes the project's stacks with a release's images.
 * @param candidate the environment, with an image lock that pins `images`
 * @throws ProblemError if main.ts takes the images from elsewhere
 */
export async function synthesizeCandidate(candidate: Environment, images: AppImages): Promise<SynthResult> {
  const result = await synthesizeCached(candidate);
  const text = JSON.stringify(result.stacks.app.terraform);
  const roles = APP_IMAGE_ROLES.filter((role) => !text.includes(images[role].digest));
  if (roles.length === 0) return result;
  throw new ProblemError(
    "release-images-ignored",
    { roles },
    `The app stack does not use this release's images of ${roles.join(", ")}, so it was not deployed.\n` +
      "Fix: in main.ts, give declareStacks the environment that runApp passes, with its images.lockFile, and no image lock",
  );
}

/**
 * Like {@link synthesizeCandidate}, but the worker does not wait for the API's canaries: the faulty worker must stop,
 * and the image is known to start. The order is no attribute of a resource, so the next plan is empty.
 */
export async function synthesizeRollback(candidate: Environment, images: AppImages): Promise<SynthResult> {
  const result = await synthesizeCandidate(candidate, images);
  const { terraform } = result.stacks.app;
  const worker = terraform.resource?.nomad_job?.[JOBS.worker] as { depends_on?: readonly string[] } | undefined;
  if (!worker?.depends_on) return result;
  worker.depends_on = worker.depends_on.filter((address) => address !== `nomad_job.${JOBS.api}`);
  replaceFile(join(outputFolder(candidate.name), "stacks", "app", STACK_FILES.stack), JSON.stringify(terraform));
  return result;
}
