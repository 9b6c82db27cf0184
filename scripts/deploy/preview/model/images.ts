/** The preview's model of the images: whether each is pinned, and which jobs run it. */
import { imageOfRole, imageReference, type ImageLock, type LockRole } from "../../../../contracts/images";
import type { JobSpec } from "../../../../constructs/nomad/spec";
import type { Environment } from "../../../../environments/schema";
import { listUsedImages } from "../../first-deploy/pin-images";

export interface ImageModel {
  readonly role: LockRole;
  readonly repository: string;
  /** The pinned digest, or null. An environment that requires digests refuses to deploy an unpinned image. */
  readonly digest: string | null;
  /** The tag or origin from which the digest was, or will be, resolved. */
  readonly source: string | null;
  /** The tag that the first deploy resolves if there is no digest. Null if the image has yet to be built. */
  readonly tag: string | null;
  readonly jobs: readonly string[];
}

export function buildImageModels(env: Environment, lock: ImageLock, specs: readonly JobSpec[]): ImageModel[] {
  return listUsedImages(env, lock).map(({ role, repository, pin, tag }) => {
    const image = role === "runtime" ? imageOfRole(env.images, lock, role) : imageReference(repository, pin);
    const jobs = specs.filter((spec) => spec.group.tasks.some((task) => task.image === image)).map((spec) => spec.id);
    return { role, repository, digest: pin.digest, source: pin.source, tag: tag ?? null, jobs };
  });
}
