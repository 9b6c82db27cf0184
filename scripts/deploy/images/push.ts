/**
 * Pushes images to a registry. Never moves a tag to another image, retries a failed push, and verifies the digest in
 * the registry.
 */
import pRetry from "p-retry";
import type { ImageRole, LockedImage } from "../../../contracts/images";
import { ProblemError } from "../../../contracts/problem";
import type { RegistryClient } from "../../systems/registry";
import type { DockerClient } from "../../systems/docker";
import { requireImageForNodeArchitecture } from "./platform";
import { parseImageLocation } from "./reference";

export interface PushOptions {
  readonly engine: Pick<DockerClient, "call">;
  readonly registry: (host: string) => Pick<RegistryClient, "digest" | "platforms" | "imageLabels">;
  /** The nodes' platform, such as "linux/amd64". */
  readonly platform: string;
  readonly say: (line: string) => void;
  readonly wait: (ms: number) => Promise<void>;
}

/** Maximum number of push attempts, to survive a dropped connection or a registry restart. */
const MAX_PUSH_ATTEMPTS = 4;
const INITIAL_RETRY_DELAY_MS = 2_000;

/** Splits a tagged image reference into repository and tag. */
function splitTaggedReference(reference: string): readonly [repository: string, tag: string] {
  const at = reference.lastIndexOf(":");
  return [reference.slice(0, at), reference.slice(at + 1)];
}

/**
 * Pushes the images built from one commit. The app's own CI also tags images by commit, so if the registry already has
 * a different, unpinned image under one of the tags, all images are pushed as `gvfx-TAG` instead.
 */
export async function pushBuiltImages(
  references: ReadonlyMap<ImageRole, string>,
  isPinned: (digest: unknown) => boolean,
  options: PushOptions,
): Promise<Map<ImageRole, LockedImage>> {
  const entries = new Map<ImageRole, LockedImage>();
  try {
    for (const [role, reference] of references) entries.set(role, await pushImage(reference, options));
  } catch (error) {
    if (!(error instanceof ProblemError) || error.id !== "tag-of-another-image" || isPinned(error.data.digest))
      throw error;
    options.say(`another build has this tag, so the images are pushed as gvfx-${String(error.data.tag)}`);
    for (const [role, reference] of references) {
      const own = splitTaggedReference(reference).join(":gvfx-");
      const { status, stderr } = await options.engine.call(["tag", reference, own]);
      if (status !== 0) throw new Error(`${reference} could not be tagged: ${stderr.trim()}`, { cause: error });
      entries.set(role, await pushImage(own, options));
    }
  }
  return entries;
}

/**
 * Pushes a local image under a new tag, unless the registry already has the same image under that tag.
 * @param reference `repository:tag` of the image in the local Docker daemon
 * @returns the entry for the lock file
 * @throws Error if the tag belongs to another image, the push fails, or the registry reports a different digest
 * afterwards
 */
export async function pushImage(
  reference: string,
  { engine, registry, platform, say, wait }: PushOptions,
): Promise<LockedImage> {
  const [repository, tag] = splitTaggedReference(reference);
  const home = parseImageLocation(repository);
  const client = registry(home.host);
  const own = await readRepoDigests(engine, reference, repository);
  if (own === undefined)
    throw new Error(
      `${reference} is not in the local Docker daemon; build it first: gvfx images build --source CHECKOUT`,
    );
  // Check the image's CPU platform before pushing, because a pushed tag cannot be reused. Docker's containerd image
  // store may report no platform, so the registry is checked too.
  const local = (
    await engine.call(["image", "inspect", "--format", "{{.Os}}/{{.Architecture}}", reference])
  ).output.trim();
  if (/^\w+\/\w+$/.test(local)) requireImageForNodeArchitecture(reference, [local], platform);
  const lockEntry = async (digest: string): Promise<LockedImage> => {
    requireImageForNodeArchitecture(reference, (await client.platforms(home.repository, digest))?.keys(), platform);
    return { digest, source: tag };
  };
  const existingDigest = await client.digest(home.repository, tag);
  if (existingDigest !== undefined) {
    if (own.includes(existingDigest)) {
      say(`${reference}: already in the registry`);
      return lockEntry(existingDigest);
    }
    throw new ProblemError(
      "tag-of-another-image",
      { repository, tag, digest: existingDigest },
      `${reference} is a different image in the registry (${existingDigest.slice(0, 19)}…). ` +
        `A tag is never moved, because jobs that use it would change unnoticed. ` +
        "Fix: build from a new commit",
    );
  }
  const pushed = await pushWithRetries(reference, { engine, say, wait });
  const digest = await client.digest(home.repository, tag);
  if (digest !== pushed)
    throw new Error(
      `the registry has ${digest === undefined ? "nothing" : `${digest.slice(0, 19)}…`} as ${reference}, ` +
        `but ${pushed.slice(0, 19)}… was pushed. ` +
        `Another client pushed the same tag, or the registry lost the image. ` +
        `Nothing was written to the lock file`,
    );
  return lockEntry(digest);
}

/**
 * Returns the digests that Docker has recorded for a local image in `repository`, or undefined if the image does not
 * exist locally.
 */
async function readRepoDigests(
  engine: PushOptions["engine"],
  reference: string,
  repository: string,
): Promise<readonly string[] | undefined> {
  const { status, output } = await engine.call(["image", "inspect", "--format", "{{json .RepoDigests}}", reference]);
  if (status !== 0) return undefined;
  return ((JSON.parse(output.trim()) as string[] | null) ?? []).flatMap((name) =>
    name.startsWith(`${repository}@`) ? [name.slice(repository.length + 1)] : [],
  );
}

class PushFailure extends Error {
  readonly isDenied: boolean = /denied|unauthorized|authentication required/i.test(this.message);
}

/**
 * Pushes an image, and retries every failure except denied access.
 * @returns the digest that Docker reports
 */
export async function pushWithRetries(
  reference: string,
  { engine, say, wait }: Omit<PushOptions, "registry" | "platform">,
): Promise<string> {
  const push = async (): Promise<string> => {
    const { status, output, stderr } = await engine.call(["push", reference]);
    const digest = /digest: (sha256:[0-9a-f]{64})/.exec(output)?.[1];
    if (status === 0 && digest) return digest;
    throw new PushFailure((stderr || output).trim().split("\n").at(-1) ?? `status ${status}`);
  };
  return pRetry(push, {
    retries: MAX_PUSH_ATTEMPTS - 1,
    minTimeout: 0,
    async shouldRetry({ error, retriesConsumed }) {
      if (!(error instanceof PushFailure) || error.isDenied) return false;
      const pause = INITIAL_RETRY_DELAY_MS * 2 ** retriesConsumed;
      say(`${reference}: ${error.message}; retrying in ${pause / 1_000} s (uploaded layers are not sent again)`);
      await wait(pause);
      return true;
    },
  }).catch((error: unknown) => {
    if (!(error instanceof PushFailure)) throw error;
    const detail = error.isDenied
      ? `; log in: docker login ${parseImageLocation(reference).host}`
      : `, ${MAX_PUSH_ATTEMPTS} times`;
    throw new Error(`${reference} could not be pushed: ${error.message}${detail}`);
  });
}
