/** The preview's model of the images: whether each is pinned, and which jobs run it. */
import {
  imageOfRole,
  imageRolesOf,
  repositoryOfRole,
  type ImageLock,
  type ImageRole,
} from "../../../../contracts/images";
import type { JobSpec } from "../../../../constructs/nomad/spec";
import type { Environment } from "../../../../environments/schema";
import { selectImageTagToPin } from "../../first-deploy/pin-images";

export interface ImageModel {
  readonly role: ImageRole;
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
  return imageRolesOf(env).map((role) => ({
    role,
    repository: repositoryOfRole(env.images, role, lock[role]),
    digest: lock[role].digest,
    source: lock[role].source,
    tag: selectImageTagToPin(role, lock) ?? null,
    jobs: specs
      .filter((spec) => spec.group.tasks.some((task) => task.image === imageOfRole(env.images, lock, role)))
      .map((spec) => spec.id),
  }));
}
