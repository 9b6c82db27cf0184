/**
 * `gvfx images`: builds images from a commit, pushes them under immutable tags, and pins the digests that the registry
 * reports.
 */
import { resolve as absolute } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { Command, Option } from "commander";
import {
  APP_IMAGE_ROLES,
  IMAGE_ROLES,
  nodePlatform,
  type AppImageRole,
  type ImageRole,
  type LockedImage,
  type LockRole,
} from "../../../contracts/images";
import { readEnvironmentImageLock, readImageLock } from "../../../environments/files";
import type { Environment } from "../../../environments/schema";
import { createCommandActionFactory, type CommandContext } from "../../systems/command-context";
import type { CommandIo } from "../../command/io";
import { formatTable } from "../../command/format";
import { DockerClient } from "../../systems/docker";
import type { Connection } from "../../systems/connection";
import type { RegistryClient } from "../../systems/registry";
import { openRegistry } from "../../systems/registry-access";
import { imageLockPath, updateImageLock } from "../../systems/image-lock";
import { addBuildOptions, listBuildArguments, localImageName, runImageBuild, type ImageBuildCliFlags } from "./build";
import { requireImageForNodeArchitecture } from "./platform";
import { pushBuiltImages, pushImage, type PushOptions } from "./push";
import { parseImageLocation } from "./reference";
import { findImageTarget, listImagesToResolve } from "./targets";
import { deriveImageTagFromCommit, findBuiltImage } from "./revision";
import { keepDigestsOfUnchangedImages } from "./unchanged";
import { declareExitCodes, EXIT_CODE } from "../../command/exit-codes";
import { declareModes } from "../../command/modes";

export interface ImagesCommandDependencies extends CommandIo {
  /** The Docker client. @default the local Docker daemon */
  readonly engine?: PushOptions["engine"];
  /** Opens a registry client. @default authenticates with the operator's credentials for that registry */
  readonly registry?: (connection: Connection, host: string) => ReturnType<PushOptions["registry"]>;
  /** Builds the images. @default runs images/build.mjs */
  readonly build?: (args: readonly string[], say: (line: string) => void) => Promise<unknown>;
  /** Derives the image tag from a checkout. @default its Git commit */
  readonly tagOf?: typeof deriveImageTagFromCommit;
  readonly wait?: (ms: number) => Promise<void>;
}

interface SourceFlags {
  readonly source?: string;
  readonly only?: readonly AppImageRole[];
  readonly allowDirty: boolean;
}

export function imagesCommand(environment: () => Environment, io: ImagesCommandDependencies = {}): Command {
  const {
    engine = new DockerClient(),
    tagOf = deriveImageTagFromCommit,
    wait = async (ms) => void (await pause(ms)),
    registry = createOperatorRegistryClient,
    build = runImageBuild,
  } = io;
  const run = createCommandActionFactory(environment, io);
  const push = ({ env, connection, logError: say }: CommandContext): PushOptions => ({
    engine,
    registry: (host) => registry(connection, host),
    platform: nodePlatform(env),
    say,
    wait,
  });

  const command = declareExitCodes(new Command("images"), { onError: EXIT_CODE.failed }).description(
    "build and push images, and pin their digests",
  );
  const addSourceOptions = (of: Command): Command =>
    of
      .requiredOption("--source <checkout>", "the app's checkout; its commit is the tag")
      .addOption(new Option("--only <role...>", "only these images").choices(APP_IMAGE_ROLES))
      .option("--allow-dirty", "accept uncommitted changes, and mark them in the tag", false);

  /** Writes the digests to the lock file, and prints them with the next step. */
  const pin = ({ env, write }: CommandContext, entries: ReadonlyMap<LockRole, LockedImage>): void => {
    const file = imageLockPath(env);
    const hadPostgres = readImageLock(file).postgres.digest !== null;
    const changed = updateImageLock(file, entries);
    const pinned = [...entries].map(([role, { digest, source }]) => [
      role,
      `${findImageTarget(env, role).repository}@${digest}`,
      `(${source})${changed.includes(role) ? "" : ", unchanged"}`,
    ]);
    write(formatTable(pinned).join("\n"));
    write(
      changed.length === 0
        ? `${file} has these digests already`
        : `${file} has changed: review and commit it, then check the plan: gvfx diff (before the first deploy: gvfx doctor)`,
    );
    if (hadPostgres && changed.includes("postgres"))
      write(
        "The deploy restarts Postgres, and refuses another major or collation version: docs/runbooks/upgrade-postgres.md",
      );
  };

  addBuildOptions(addSourceOptions(declareModes(command.command("build"), "writes")))
    .description("build the app's images from a checkout, tagged by its commit")
    .action(
      run(async ({ env, write, logError, now }, given: SourceFlags & ImageBuildCliFlags) => {
        const { source, only = APP_IMAGE_ROLES, allowDirty } = given;
        const folder = absolute(source!);
        const tag = tagOf(folder, { allowDirty, now: now() });
        await build(listBuildArguments(env, { ...given, folder, tag, only }), logError);
        for (const role of only) {
          const { status, stderr } = await engine.call([
            "tag",
            localImageName(role, tag),
            `${env.images[role]}:${tag}`,
          ]);
          if (status !== 0) throw new Error(`the built image of ${role} is not in the Docker daemon: ${stderr.trim()}`);
          write(`${env.images[role]}:${tag}`);
        }
      }),
    );

  addSourceOptions(declareModes(command.command("push"), "writes"))
    .description("push the built images, verify them in the registry, and pin their digests")
    .addHelpText(
      "after",
      "\nA tag in the registry is never moved to another image. " +
        "A failed push is retried.\n" +
        "Uses the credentials of `docker login`. For gvfx's own requests, REGISTRY_USERNAME, REGISTRY_PASSWORD and REGISTRY_CACERT override them.\n" +
        "Nothing is pinned unless all images are pushed. A pinned image with the same inputs stays pinned.",
    )
    .action(
      run(async (task, { source, only = APP_IMAGE_ROLES, allowDirty }: SourceFlags) => {
        const options = push(task);
        const tag = tagOf(absolute(source!), { allowDirty, now: task.now() });
        const built = new Map<ImageRole, string>();
        for (const role of only) built.set(role, await findBuiltImage(engine, task.env.images[role], tag));
        const isPinned = (digest: unknown): boolean =>
          only.some((role) => readEnvironmentImageLock(task.env)[role].digest === digest);
        const pushed = await pushBuiltImages(built, isPinned, options);
        pin(task, await keepDigestsOfUnchangedImages(task.env, pushed, options));
      }),
    );

  declareModes(command.command("resolve"), "reads")
    .description("pin a tag's current digest")
    .argument(
      "[role=tag...]",
      `for example postgres=17-bookworm, or the name of a service (default: each unpinned service); roles: ${IMAGE_ROLES.join(", ")}`,
    )
    .action(
      run(async (task, given: readonly string[]) => {
        const { env, connection } = task;
        const wanted = listImagesToResolve(env, given);
        if (wanted.length === 0) return task.write("every service's image is pinned; name one to pin its tag again");
        const found = await Promise.all(
          wanted.map(async (image) => {
            const { host, repository } = parseImageLocation(image.repository);
            const client = registry(connection, host);
            const digest = await client.digest(repository, image.tag);
            return { ...image, digest, platforms: digest ? await client.platforms(repository, digest) : undefined };
          }),
        ).catch((error: Error) => {
          throw new Error(
            `${error.message}. Nothing was pinned. Only a deploy needs the digest; run this again where the registry is reachable`,
            { cause: error },
          );
        });
        const missing = found.filter(({ digest }) => digest === undefined);
        if (missing.length > 0)
          throw new Error(
            `these images are not in the registry, so nothing was pinned: ${missing.map(({ repository, tag }) => `${repository}:${tag}`).join(", ")}`,
          );
        for (const { repository, tag, platforms } of found)
          requireImageForNodeArchitecture(`${repository}:${tag}`, platforms?.keys(), nodePlatform(env));
        pin(
          task,
          new Map(found.map(({ role, tag, name, digest }) => [role, { digest: digest!, source: name ?? tag }])),
        );
      }),
    );

  declareModes(command.command("mirror"), "writes")
    .description("copy a third-party image to your registry by digest, and pin it")
    .requiredOption("--role <role>", `the name of a service, or the image's role: ${IMAGE_ROLES.join(", ")}`)
    .requiredOption("--from <image@digest>", "for example ghcr.io/get-convex/convex-backend@sha256:…")
    .addHelpText(
      "after",
      "\nFirst set images.<role> of the environment, or the service's image, to a repository of your registry. " +
        "Only the nodes' platform is copied:\n" +
        "the copy of a multi-platform image has its own digest, which is pinned.",
    )
    .action(
      run(async (task, { role: given, from }: { readonly role: string; readonly from: string }) => {
        const { env } = task;
        const { role, repository: target, field, name } = findImageTarget(env, given);
        const [, origin, digest] = /^(.+)@(sha256:[0-9a-f]{64})$/.exec(from) ?? [];
        if (!origin)
          throw new Error(
            `"${from}" names no digest, and a tag can move to another image; write for example postgres@sha256:… (gvfx images resolve prints it)`,
          );
        if (origin === target)
          throw new Error(
            `${target} is both the source and the target of the copy; ` +
              `set ${field} of the environment to a repository of your own registry (${env.images.registry.host}) first`,
          );
        const platform = nodePlatform(env);
        const home = parseImageLocation(origin);
        // Pull the digest specific to the nodes' CPU architecture, because Docker may have cached another architecture
        // under the multi-platform digest. If only Docker can log in to the source registry, pull the multi-platform
        // digest and let Docker choose.
        const platforms = await registry(task.connection, home.host)
          .platforms(home.repository, digest)
          .catch(() => undefined);
        if (platforms) requireImageForNodeArchitecture(from, platforms.keys(), platform);
        const selected = platforms?.get(platform) ?? digest;
        const reference = `${target}:${selected.slice("sha256:".length, "sha256:".length + 12)}`;
        for (const args of [
          ["pull", `${origin}@${selected}`, `--platform=${platform}`],
          ["tag", `${origin}@${selected}`, reference],
        ]) {
          const { status, stderr } = await engine.call(args);
          if (status !== 0) throw new Error(`docker ${args[0]} of ${from} failed: ${stderr.trim().split("\n").at(-1)}`);
        }
        const pushed = await pushImage(reference, push(task));
        pin(task, new Map([[role, { digest: pushed.digest, source: `${name ? `${name} ` : ""}copy of ${from}` }]]));
      }),
    );
  return command;
}

export function createOperatorRegistryClient(connection: Connection, host: string): RegistryClient {
  const { env, credentials, variables, translateAddress } = connection;
  return openRegistry(env, credentials(), variables, translateAddress(host));
}
