/** Finds or builds the images of a release. An image is identified by the hash of its inputs, and is built only once. */
import { setTimeout as pause } from "node:timers/promises";
import { nodePlatform, type AppImageRole } from "../../contracts/images";
import { ProblemError } from "../../contracts/problem";
import { INPUTS_LABEL } from "../../images/inputs.cjs";
import {
  hashImageInputs,
  listBuildArguments,
  localImageName,
  runImageBuild,
  type ImageBuildCliFlags,
} from "../deploy/images/build";
import { createOperatorRegistryClient } from "../deploy/images/command";
import { requireImageForNodeArchitecture } from "../deploy/images/platform";
import { pushImage } from "../deploy/images/push";
import { parseImageLocation } from "../deploy/images/reference";
import { formatImageLockSourceField, type AppImages } from "../systems/app/release-history";
import type { Connection } from "../systems/connection";
import { DockerClient } from "../systems/docker";
import type { RegistryClient } from "../systems/registry";
import type { StepProgressCallback } from "./operations";

/**
 * Local Docker tag for the newest release's images. It keeps their layers in the build cache when untagged images are
 * pruned.
 */
const CACHE_TAG = "gvfx-release";
const REVISION_LABEL = "org.opencontainers.image.revision";

type AppImage = AppImages[AppImageRole];

interface ReleaseBuild extends ImageBuildCliFlags {
  /** A clean checkout of the commit. */
  readonly folder: string;
  readonly report: StepProgressCallback;
  readonly signal: AbortSignal;
}

export class ReleaseImageBuilder {
  /** @param serving the last successful release's images. Each is reused if its build inputs are unchanged */
  constructor(
    private readonly connection: Connection,
    private readonly commit: string,
    private readonly serving: AppImages,
  ) {}

  /** Builds and pushes the images that the registry does not have yet. */
  async build(build: ReleaseBuild): Promise<AppImages> {
    const { env } = this.connection;
    const { report, signal } = build;
    const inputs = await hashImageInputs(env, { ...build, tag: CACHE_TAG }, report, signal);
    return mapRoles(async (role) => {
      signal.throwIfAborted();
      const unchanged = await this.findUnchanged(role, inputs[role]);
      if (unchanged) return unchanged;
      const { registry, repository } = locate(this.connection, role);
      const tag = `gvfx-${inputs[role]}`;
      const digest = (await registry.digest(repository, tag)) ?? (await this.buildAndPush(role, tag, build));
      return { digest, source: formatImageLockSourceField(tag, this.commit) };
    });
  }

  /**
   * Returns the images that were pushed under a tag.
   * @throws ProblemError if one is missing, or cannot be shown to be built from the release's commit
   */
  findPrebuilt(tag: string): Promise<AppImages> {
    const { connection, commit } = this;
    const platform = nodePlatform(connection.env);
    return mapRoles(async (role) => {
      const { registry, repository } = locate(connection, role);
      const image = `${connection.env.images[role]}:${tag}`;
      const digest = await registry.digest(repository, tag);
      if (digest === undefined)
        throw new ProblemError(
          "image-not-pushed",
          { image },
          `${image} is not in the registry\nNothing was changed.\nFix: wait until all three images are pushed, or leave out --image-tag to build them here`,
        );
      requireImageForNodeArchitecture(image, (await registry.platforms(repository, digest))?.keys(), platform);
      const labels = await registry.imageLabels(repository, digest, platform);
      const revision = labels[REVISION_LABEL];
      // Also accept an image whose tag contains the commit hash, because its revision label may be inherited from the
      // base image.
      const named = !revision?.startsWith(commit) && !labels[INPUTS_LABEL] && tag.includes(commit.slice(0, 7));
      if (revision !== commit && !named)
        throw new ProblemError(
          "image-of-another-commit",
          { image, revision, commit },
          `${image} was built from ${revision ?? "an unknown commit"}, and the release is of ${commit}\n` +
            `It might not work with that commit's Convex functions. Nothing was changed.\nFix: release the commit that the images were built from, or use images built from this commit`,
        );
      return (
        (await this.findUnchanged(role, labels[INPUTS_LABEL])) ?? {
          digest,
          source: formatImageLockSourceField(tag, commit),
        }
      );
    });
  }

  private async findUnchanged(role: AppImageRole, inputs: string | undefined): Promise<AppImage | undefined> {
    const { registry, repository } = locate(this.connection, role);
    const { digest, source } = this.serving[role];
    const labels = await registry.imageLabels(repository, digest, nodePlatform(this.connection.env));
    if (inputs === undefined || labels[INPUTS_LABEL] !== inputs) return undefined;
    return { digest, source: formatImageLockSourceField(source?.split(" ")[0], this.commit) };
  }

  /** Builds an image and pushes it. @returns the digest in the registry */
  private async buildAndPush(role: AppImageRole, tag: string, build: ReleaseBuild): Promise<string> {
    const { env, translateAddress } = this.connection;
    const { report, signal } = build;
    await runImageBuild(listBuildArguments(env, { ...build, tag, only: [role] }), report, signal);
    const { host, registry } = locate(this.connection, role);
    const [engine, built] = [new DockerClient(), localImageName(role, tag)];
    const reference = `${env.images[role].replace(host, translateAddress(host))}:${tag}`;
    for (const name of [reference, localImageName(role, CACHE_TAG)]) await engine.text(["tag", built, name]);
    const wait = (ms: number): Promise<void> => pause(ms, undefined, { signal });
    // Docker prints no progress without a terminal.
    const heartbeat = setInterval(() => report(`pushing ${role}`), 30_000);
    try {
      const options = { engine, registry: () => registry, platform: nodePlatform(env), say: report, wait };
      return (await pushImage(reference, options)).digest!;
    } finally {
      clearInterval(heartbeat);
      await engine.call(["image", "rm", "--no-prune", reference, built]);
    }
  }
}

async function mapRoles(find: (role: AppImageRole) => Promise<AppImage>): Promise<AppImages> {
  return { backend: await find("backend"), frontend: await find("frontend"), rlService: await find("rlService") };
}

function locate(
  connection: Connection,
  role: AppImageRole,
): { host: string; repository: string; registry: RegistryClient } {
  const { host, repository } = parseImageLocation(connection.env.images[role]);
  return { host, repository, registry: createOperatorRegistryClient(connection, host) };
}
