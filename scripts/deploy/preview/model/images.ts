/** Which images are pinned, and which jobs run them. */
import { imageRolesOf, pinnedRepository, type ImageLock, type ImageRole } from "../../../../contracts/images";
import type { JobSpec } from "../../../../constructs/nomad/spec";
import type { Environment } from "../../../../environments/schema";
import { tagToPin } from "../../first/pin-images";

export interface ImageModel {
  readonly role: ImageRole;
  readonly repository: string;
  /** Null: not pinned, so its deploy is refused where the environment requires digests. */
  readonly digest: string | null;
  /** What the digest was, or is to be, resolved from. */
  readonly source: string | null;
  /** What the first deploy pins, if there is no digest. */
  readonly tag: string;
  readonly jobs: readonly string[];
}

export function imageModels(env: Environment, lock: ImageLock, specs: readonly JobSpec[]): ImageModel[] {
  const repositoryOf = (role: ImageRole): string => pinnedRepository(env.images[role], lock[role]);
  return imageRolesOf(env).map((role) => ({
    role,
    repository: repositoryOf(role),
    digest: lock[role].digest,
    source: lock[role].source,
    tag: tagToPin(role, lock),
    jobs: specs
      .filter((spec) => spec.group.tasks.some((task) => task.image.split("@")[0] === repositoryOf(role)))
      .map((spec) => spec.id),
  }));
}
