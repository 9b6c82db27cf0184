/** Finds the images that the arguments of `gvfx images resolve` and `mirror` name. */
import { IMAGE_ROLES, UNPINNED_IMAGES, type LockRole } from "../../../contracts/images";
import { readEnvironmentImageLock } from "../../../environments/files";
import type { Environment } from "../../../environments/schema";
import { listServiceImages } from "../../../environments/service-images";

interface ImageTarget {
  readonly role: LockRole;
  readonly repository: string;
  /** The environment's field that names the repository. */
  readonly field: string;
  /** The `image` of a block in `services`, and its tag. */
  readonly name?: string;
  readonly tag?: string;
}

/**
 * Looks up a role, or the name of a service.
 * @param prefersService decides for a service that has the name of a role, such as postgres
 * @throws Error if there is no such image to pin
 */
export function findImageTarget(env: Environment, text: string, prefersService = false): ImageTarget {
  const images = listServiceImages(env, UNPINNED_IMAGES);
  const image = images.find(({ role }) => role === text) ?? images.find(({ service }) => service === text);
  const role = IMAGE_ROLES.find((known) => known === text);
  if (role && !(image && prefersService)) return { role, repository: env.images[role], field: `images.${role}` };
  if (!image) {
    const appImage = env.services?.[text.replace(/^svc-/, "")]?.appImage;
    throw new Error(
      appImage
        ? `${text} runs the app's ${appImage} image, so it has no pin of its own; a release updates it`
        : `unknown image role ${text}; roles: ${[...IMAGE_ROLES, ...images.map((it) => it.role)].join(", ")}`,
    );
  }
  const field = `services.${image.service}.image`;
  if (image.hasOwnDigest) throw new Error(`${field} states its digest, so there is nothing to pin; change it there`);
  return { ...image, field };
}

/** Parses each `ROLE=TAG` or service name. Without arguments, returns the services' images that are not pinned. */
export function listImagesToResolve(
  env: Environment,
  given: readonly string[],
): (Omit<ImageTarget, "field"> & { readonly tag: string })[] {
  if (given.length === 0)
    return listServiceImages(env, readEnvironmentImageLock(env)).filter(({ pin }) => pin.digest === null);
  return given.map((text) => {
    const [role, named, ...rest] = text.split("=");
    const target = findImageTarget(env, role, named === undefined);
    const tag = named ?? target.tag;
    if (!tag || rest.length > 0)
      throw new Error(`"${text}" is not in the form role=tag; write for example postgres=17-bookworm`);
    if (target.tag && tag !== target.tag)
      throw new Error(`${target.field} has the tag ${target.tag}, not ${tag}; change it there, and run this again`);
    return { ...target, tag };
  });
}
