/**
 * Records the git revision or upstream version of each image digest, so that a later deploy's diff can show the
 * deployed version.
 */
import { TerraformOutput, type TerraformStack } from "cdktf";
import { IMAGE_VERSIONS_OUTPUT, type ImageLock } from "../../contracts/images";
import type { JobSpec } from "./spec";

/** Records the image versions in a Terraform output. A job's Meta is not used, because changing it restarts the job. */
export function recordImageVersions(stack: TerraformStack, jobs: readonly JobSpec[], lock: Partial<ImageLock>): void {
  const used = jobs.flatMap(({ group }) => group.tasks.map(({ image }) => image.split("@")[1]));
  const versions = Object.values(lock).flatMap((image) => {
    const { digest, source } = image ?? {};
    // Strip braces, so that Terraform cannot parse the version as a template.
    return digest && source && used.includes(digest) ? [[digest, source.replace(/[{}]/g, "")]] : [];
  });
  if (versions.length > 0)
    new TerraformOutput(stack, IMAGE_VERSIONS_OUTPUT, { value: Object.fromEntries(versions), staticId: true });
}
