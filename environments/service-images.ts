/** The images of the environment's `services`, and their entries in the image lock. */
import type { WithServices } from "../contracts/declared-services";
import { IMAGE_NAME_PATTERN, type ImageLock, type LockedImage, type ServiceImageRole } from "../contracts/images";
import { isDisposableEnvironment } from "./sandbox";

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
  /** Whether a sandbox copies the image from the local Docker daemon to `repository`. */
  readonly isCopiedToSandbox: boolean;
  readonly pin: LockedImage;
}

interface WithServiceImages extends WithServices {
  readonly images: { readonly registry: { readonly host: string } };
}

/**
 * Returns the image of each service that names one. A lock entry that was resolved for another image or tag is ignored,
 * so that a changed block never deploys the former digest.
 */
export function listServiceImages(env: WithServiceImages, lock: ImageLock): ServiceImage[] {
  const { services = {}, images } = env;
  return Object.entries(services).flatMap(([service, { image: name }]) => {
    if (name === undefined) return [];
    const role: ServiceImageRole = `svc-${service}`;
    const [, origin, tag = "latest", digest] = IMAGE_NAME_PATTERN.exec(name)!;
    // A sandbox's nodes reach no registry but its own.
    const isCopiedToSandbox = isDisposableEnvironment(env) && !origin.startsWith(`${images.registry.host}/`);
    const hasOwnDigest = digest !== undefined && !isCopiedToSandbox;
    const locked = lock[role]?.source?.split(" ")[0] === name ? lock[role] : undefined;
    const pin = hasOwnDigest ? { digest, source: name.split("@")[0] } : (locked ?? { digest: null, source: null });
    const repository = isCopiedToSandbox ? `${images.registry.host}/${role}` : origin;
    return [{ service, role, name, repository, tag, hasOwnDigest, isCopiedToSandbox, pin }];
  });
}
