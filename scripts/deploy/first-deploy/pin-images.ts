/** Pins the images that have no digest yet. Existing pins are never changed. */
import {
  APP_IMAGE_ROLES,
  imageRolesOf,
  nodePlatform,
  repositoryOfRole,
  TESTED_TAGS,
  type ImageLock,
  type ImageRole,
  type LockedImage,
  type LockRole,
} from "../../../contracts/images";
import { ProblemError } from "../../../contracts/problem";
import { readEnvironmentImageLock } from "../../../environments/files";
import type { Environment } from "../../../environments/schema";
import { gvfxInvocation } from "../../command/invocation";
import { imageLockPath, updateImageLock } from "../../systems/image-lock";
import type { RegistryClient } from "../../systems/registry";
import { requireImageForNodeArchitecture } from "../images/platform";
import { parseImageLocation } from "../images/reference";
import { findSandbox } from "../../../environments/sandbox";
import { listServiceImages } from "../../../environments/service-images";

export type RegistryClientFactory = (host: string) => Pick<RegistryClient, "digest" | "platforms">;

/**
 * Returns the tag to resolve for an unpinned image: its `source` in the lock file, else the tag that the platform is
 * tested with. The app's images have no default, because `latest` names no commit.
 */
export function selectImageTagToPin(role: ImageRole, lock: ImageLock): string | undefined {
  const tested: Partial<Record<ImageRole, string>> = TESTED_TAGS;
  // In the image lock file, Convex's `source` is a description whose last word is the tag (a commit hash).
  return lock[role].source?.trim().split(/\s+/).at(-1) || tested[role];
}

export interface UsedImage {
  readonly role: LockRole;
  readonly repository: string;
  readonly pin: LockedImage;
  /** The tag to resolve while there is no digest. Undefined if the image has yet to be built. */
  readonly tag: string | undefined;
  /** The `image` of a block in `services`, which its lock entry records. */
  readonly name?: string;
}

/** Returns the images that an environment uses: the platform's, then those of its `services`. */
export function listUsedImages(env: Environment, lock: ImageLock): UsedImage[] {
  return [
    ...imageRolesOf(env).map((role) => ({
      role,
      repository: repositoryOfRole(env.images, role, lock[role]),
      pin: lock[role],
      tag: selectImageTagToPin(role, lock),
    })),
    ...listServiceImages(env, lock),
  ];
}

/** Returns whether one of the app's images has neither a digest nor a tag in the lock file. */
export function lacksAppImages(lock: ImageLock): boolean {
  return APP_IMAGE_ROLES.some((role) => !lock[role].digest && !selectImageTagToPin(role, lock));
}

/** Returns the command line that builds, pushes and pins the app's images. @param gvfx the command that runs gvfx */
export function formatImageBuildCommands(gvfx: string): string {
  return `${gvfx} images build --source CHECKOUT && ${gvfx} images push --source CHECKOUT`;
}

/**
 * Resolves the missing digests and writes them to the lock file.
 * @returns one line for each pinned image
 * @throws ProblemError that lists every image that cannot be pinned; in that case none is pinned
 */
export async function pinMissingImages(env: Environment, openRegistry: RegistryClientFactory): Promise<string[]> {
  const unpinned = listUsedImages(env, readEnvironmentImageLock(env)).filter(({ pin }) => pin.digest === null);
  if (unpinned.length === 0) return [];
  const pins = new Map<LockRole, LockedImage>();
  const failures = new Map<LockRole, string>();
  const resolve = async ({ role, repository: image, tag, name }: UsedImage): Promise<void> => {
    const { host, repository } = parseImageLocation(image);
    const registry = openRegistry(host);
    if (tag === undefined) throw new Error("no commit of the app has been built and pinned");
    const digest = await registry.digest(repository, tag);
    if (digest === undefined) throw new Error(`${image}:${tag} is not in its registry`);
    requireImageForNodeArchitecture(
      `${image}:${tag}`,
      (await registry.platforms(repository, digest))?.keys(),
      nodePlatform(env),
    );
    pins.set(role, { digest, source: name ?? tag });
  };
  await Promise.all(
    unpinned.map((it) => resolve(it).catch((error: Error) => failures.set(it.role, error.message.split("\n")[0]))),
  );
  const failed = unpinned.map(({ role }) => role).filter((role) => failures.has(role));
  if (failed.length > 0) {
    const [gvfx, sandbox] = [gvfxInvocation(env.name), findSandbox(env)];
    throw new ProblemError(
      "images-unpinned",
      { roles: failed },
      [
        "these images cannot be pinned, so their jobs could not start. Nothing was changed.",
        ...failed.map((role) => `  ${role}: ${failures.get(role)}`),
        `Fix: for the app's images, ${formatImageBuildCommands(gvfx)}`,
        `For another tag: ${gvfx} images resolve ROLE=TAG`,
        ...(failed.some((role) => role.startsWith("svc-"))
          ? [
              `For a service: ${sandbox ? `npm run ${sandbox.name} copies its image to the ${sandbox.name}` : "correct the image of its block"}`,
            ]
          : []),
      ].join("\n"),
    );
  }
  updateImageLock(imageLockPath(env), pins);
  return unpinned.map(({ role, repository, tag }) => `${repository}:${tag} is ${pins.get(role)!.digest}`);
}
