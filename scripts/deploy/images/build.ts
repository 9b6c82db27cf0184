/** Runs images/build.mjs with an environment's markets, API address and platform. */
import type { Command } from "commander";
import { serviceUrl } from "../../../constructs/jobs/app-environment";
import { APP_IMAGE_ROLES, nodePlatform, type AppImageRole } from "../../../contracts/images";
import type { Environment } from "../../../environments/schema";
import { resolveSourceFile } from "../../command/invocation";
import { run } from "../../systems/run";
import { jobUsesBrowser, usesBrowser } from "../../../contracts/tradingview";

/** Maps each of the app's image roles to its name in images/build.mjs. */
const APP_IMAGE_NAMES: Readonly<Record<AppImageRole, string>> = {
  backend: "backend",
  frontend: "frontend",
  rlService: "rl-service",
};

export interface ImageBuildCliFlags {
  readonly caFile?: string;
  readonly buildArg?: readonly string[];
}

interface ImageBuild extends ImageBuildCliFlags {
  /** Path of the app's Git checkout, from which the images are built. */
  readonly folder: string;
  readonly tag: string;
  readonly only: readonly AppImageRole[];
}

export function addBuildOptions(command: Command): Command {
  return command
    .option("--ca-file <file>", "CA certificates for package downloads behind a TLS-intercepting proxy")
    .option("--build-arg <KEY=value...>", "TORCH=cpu, FONTS=system, a base image, UV_SYNC_ARGS, UV_VERSION");
}

/** Returns the name of a built image in the local Docker daemon. */
export function localImageName(role: AppImageRole, tag: string): string {
  return `tv-goldviewfx-${APP_IMAGE_NAMES[role]}:${tag}`;
}

/** Returns the arguments that add Chromium to the backend image, if the app's settings need it. */
export function listChromiumBuildArguments({ tuning, app, services = {} }: Environment): string[] {
  const backends = Object.values(services).filter(({ appImage }) => appImage === "backend");
  const jobs = [
    ...Object.values(app?.jobs ?? {}),
    ...backends.map(({ secrets, settings }) => ({ secrets, tuning: settings })),
  ];
  const isUsed = [tuning.api, tuning.worker].some(usesBrowser) || jobs.some(jobUsesBrowser);
  return isUsed ? ["--build-arg", "BROWSER=chromium"] : [];
}

export function listBuildArguments(
  env: Environment,
  { folder, tag, only, caFile, buildArg = [] }: ImageBuild,
): string[] {
  const catalog = JSON.stringify({ gold: env.markets.gold, crypto: env.markets.crypto });
  const names = only.map((role) => APP_IMAGE_NAMES[role]).join(",");
  return [
    ...["--source", folder, "--tag", tag, "--only", names, "--catalog", catalog],
    ...["--api-base-url", serviceUrl(env, "api"), "--platform", nodePlatform(env)],
    ...(caFile === undefined ? [] : ["--ca-file", caFile]),
    ...listChromiumBuildArguments(env),
    ...buildArg.flatMap((arg) => ["--build-arg", arg]),
  ];
}

export async function runImageBuild(
  args: readonly string[],
  onLine: (line: string) => void,
  signal?: AbortSignal,
): Promise<string> {
  return (await run(process.execPath, [resolveSourceFile("images/build.mjs"), ...args], { onLine, signal })).output;
}

/** Returns the hash of each image's build inputs. @throws Error if the checkout has uncommitted changes */
export async function hashImageInputs(
  env: Environment,
  build: Omit<ImageBuild, "only">,
  onLine: (line: string) => void,
  signal: AbortSignal,
): Promise<Record<AppImageRole, string>> {
  const args = [...listBuildArguments(env, { ...build, only: APP_IMAGE_ROLES }), "--inputs"];
  const hashes = JSON.parse(await runImageBuild(args, onLine, signal)) as Partial<Record<string, string>>;
  const [backend, frontend, rlService] = APP_IMAGE_ROLES.map((role) => hashes[APP_IMAGE_NAMES[role]]);
  if (backend && frontend && rlService) return { backend, frontend, rlService };
  throw new Error(
    "git reports modified files in a fresh checkout of the commit, so the images' build inputs cannot be hashed\n" +
      "Fix: run git status in a new clone of the app. Look for file names that differ only in case, and for converted line endings",
  );
}
