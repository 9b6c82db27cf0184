/** Synthesizes the stacks that a release deploys. */
import { APP_IMAGE_ROLES } from "../../contracts/images";
import { ProblemError } from "../../contracts/problem";
import type { Environment } from "../../environments/schema";
import type { AppImages } from "../systems/app/release-history";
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
