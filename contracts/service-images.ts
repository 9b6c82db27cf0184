/** The images of the environment's `services`, and their entries in the image lock. */
import type { WithServices } from "./declared-services";
import type { ImageLock, LockedImage, ServiceImageRole } from "./images";

/** Matches `repository[:tag][@digest]`, and captures the three parts. */
export const IMAGE_NAME_PATTERN =
  /^((?:[a-z0-9][a-z0-9.-]*:\d+\/)?[a-z0-9][a-z0-9._-]*(?:\/[a-z0-9][a-z0-9._-]*)*)(?::(\w[\w.-]{0,127}))?(?:@(sha256:[0-9a-f]{64}))?$/;

export interface ServiceImage {
  /** The block's key. */
  readonly service: string;
  readonly role: ServiceImageRole;
  /** The block's `image`. The `source` of its lock entry starts with it. */
  readonly name: string;
  /** The repository that the nodes pull from. */
  readonly repository: string;
  readonly tag: string;
  /** Whether the block states the digest, so that the lock needs no entry. */
  readonly hasOwnDigest: boolean;
  /** Whether `gvfx lab up` copies the image from the local Docker daemon to `repository`. */
  readonly isCopiedToLab: boolean;
  readonly pin: LockedImage;
}

interface WithServiceImages extends WithServices {
  readonly images: { readonly registry: { readonly host: string } };
  readonly lab?: object;
}

/**
 * Returns the image of each service that names one. A lock entry that was resolved for another image or tag is ignored,
 * so that a changed block never deploys the former digest.
 */
export function listServiceImages({ services = {}, images, lab }: WithServiceImages, lock: ImageLock): ServiceImage[] {
  return Object.entries(services).flatMap(([service, { image: name }]) => {
    if (name === undefined) return [];
    const role: ServiceImageRole = `svc-${service}`;
    const [, origin, tag = "latest", digest] = IMAGE_NAME_PATTERN.exec(name)!;
    // A lab's nodes reach no registry but its own.
    const isCopiedToLab = lab !== undefined && !origin.startsWith(`${images.registry.host}/`);
    const hasOwnDigest = digest !== undefined && !isCopiedToLab;
    const locked = lock[role]?.source?.split(" ")[0] === name ? lock[role] : undefined;
    const pin = hasOwnDigest ? { digest, source: name.split("@")[0] } : (locked ?? { digest: null, source: null });
    const repository = isCopiedToLab ? `${images.registry.host}/${role}` : origin;
    return [{ service, role, name, repository, tag, hasOwnDigest, isCopiedToLab, pin }];
  });
}
