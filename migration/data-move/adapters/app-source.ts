/**
 * Obtains the app's Convex functions at the pinned revision. They are read from Git objects, so uncommitted changes are
 * never deployed.
 */
import { existsSync } from "node:fs";
import { cp, mkdir, rm } from "node:fs/promises";
import { join, resolve } from "node:path";
import { ProblemError } from "../../../contracts/problem";
import { quoteIfNeeded } from "../../../contracts/shell";
import type { Environment } from "../../../environments/schema";
import type { ProcessEnvVariables } from "../../../scripts/command/io";
import type { ConvexFunctionsSourceCode } from "../clients";
import {
  CONVEX_CONFIG_FILE,
  createGitRunner,
  DEFAULT_FUNCTIONS_FOLDER,
  extractConvexFunctions,
  listConvexDeployPaths,
  type GitRunner,
} from "../../../scripts/systems/app/repository";
import { refuseExampleHost } from "../../../scripts/systems/example-hosts";
import { allowInDryRun } from "../../../scripts/command/write-guard";

type PinnedApp = NonNullable<Environment["dataMove"]["app"]>;

interface ConvexFunctionsSourceCodeOptions {
  /**
   * A local app checkout to use instead of the configured source. It must contain the commit that the environment pins;
   * if none is pinned, its HEAD is used.
   */
  readonly checkout?: string;
  /** Path of the bare Git repository that caches fetched commits. */
  readonly cache: string;
  /** Environment variables for git, such as HOME and the SSH agent's socket. */
  readonly variables: ProcessEnvVariables;
  readonly signal?: AbortSignal;
}

/**
 * Selects the source of the app's functions: a local checkout, a folder or a Git repository.
 * @throws Error if `checkout` is not a Git checkout
 */
export async function resolveConvexFunctionsSourceCode(
  pinned: PinnedApp | undefined,
  { checkout, cache, variables, signal }: ConvexFunctionsSourceCodeOptions,
): Promise<ConvexFunctionsSourceCode> {
  const git = createGitRunner(variables, signal);
  if (checkout !== undefined) return checkoutAppSource(pinned, resolve(checkout), git);
  if (pinned === undefined) return UNCONFIGURED_APP_SOURCE;
  return pinned.from === "folder"
    ? folderAppSource(resolve(pinned.folder), pinned.folder)
    : repositoryAppSource(pinned, cache, git);
}

/**
 * Rejects with an error that no source of the app's Convex functions is configured. The error is raised only when the
 * source is used, so that an undo can run without one, and the preflight can list it with its other problems.
 */
const refuseUnknownApp = (): Promise<never> =>
  Promise.reject(
    new Error(
      "the environment does not say where the app's Convex functions are, and an export does not contain them. " +
        'Fix: pass --app-source with a checkout of the app, or set dataMove.app = { from: "repository", repository, revision }',
    ),
  );
const UNCONFIGURED_APP_SOURCE: ConvexFunctionsSourceCode = {
  name: "unknown",
  check: refuseUnknownApp,
  place: refuseUnknownApp,
};

async function checkoutAppSource(
  pinned: PinnedApp | undefined,
  folder: string,
  git: GitRunner,
): Promise<ConvexFunctionsSourceCode> {
  // Without --no-optional-locks, `git status` rewrites the checkout's index.
  const read = (...args: string[]): Promise<string> =>
    allowInDryRun("read", () => git(["--no-optional-locks", "-C", folder, ...args]));
  const revision =
    pinned?.from === "repository"
      ? pinned.revision
      : await read("rev-parse", "HEAD").catch((error: Error) => {
          throw new ProblemError(
            "no-checkout",
            { folder },
            `${folder} is not a checkout of the app (${error.message}). Fix: pass one with --app-source or GVFX_APP_SOURCE`,
          );
        });
  return {
    name: `${revision} of ${folder}`,
    async check() {
      await read("cat-file", "-e", `${revision}^{commit}`).catch((error: Error) => {
        throw new Error(
          `${folder} does not have the commit ${revision} that the environment pins (dataMove.app.revision; ` +
            `${error.message}); fetch it there: git -C ${quoteIfNeeded(folder)} fetch origin ${revision}`,
        );
      });
      const changed = await read("status", "--porcelain", "--", DEFAULT_FUNCTIONS_FOLDER, CONVEX_CONFIG_FILE);
      if (changed !== "")
        throw new Error(
          `${folder} has changes in ${DEFAULT_FUNCTIONS_FOLDER} or ${CONVEX_CONFIG_FILE} that are not committed, ` +
            `and would not be deployed:\n${changed}\nCommit them and pin that commit, or discard them`,
        );
      await listConvexDeployPaths(git, folder, revision);
    },
    place: (to) => extractConvexFunctions(git, folder, revision, to),
  };
}

function repositoryAppSource(
  { repository, revision }: Extract<PinnedApp, { from: "repository" }>,
  cache: string,
  git: GitRunner,
): ConvexFunctionsSourceCode {
  const ensureFetched = async (): Promise<void> => {
    if (!existsSync(join(cache, "HEAD"))) {
      await mkdir(cache, { recursive: true, mode: 0o700 });
      await git(["init", "--quiet", "--bare", cache]);
    }
    const hasCommit = (): Promise<boolean> =>
      git(["-C", cache, "cat-file", "-e", `${revision}^{commit}`]).then(
        () => true,
        () => false,
      );
    if (await hasCommit()) return;
    refuseExampleHost(repository);
    // Some Git servers refuse to fetch a commit by id, so fall back to fetching all branches.
    await git(["-C", cache, "fetch", "--quiet", "--depth", "1", "--", repository, revision]).catch(() =>
      git(["-C", cache, "fetch", "--quiet", "--", repository, "+refs/heads/*:refs/heads/*"]),
    );
    if (!(await hasCommit()))
      throw new Error(
        `${repository} has no commit ${revision} on any branch (dataMove.app.revision); push it, or pin another`,
      );
  };
  return {
    name: `${revision} of ${repository}`,
    async check() {
      await allowInDryRun("cache", ensureFetched).catch((error: Error) => {
        throw new Error(`${error.message}. A local checkout also works: --app-source FOLDER`);
      });
      await listConvexDeployPaths(git, cache, revision);
    },
    place: async (to) => {
      await ensureFetched();
      await extractConvexFunctions(git, cache, revision, to);
    },
  };
}

function folderAppSource(folder: string, name: string): ConvexFunctionsSourceCode {
  return {
    name: `${name} of this repository`,
    async check() {
      if (!existsSync(join(folder, DEFAULT_FUNCTIONS_FOLDER)))
        throw new ProblemError(
          "no-functions",
          { folder },
          `${folder} has no folder ${DEFAULT_FUNCTIONS_FOLDER} with Convex functions (dataMove.app.folder)`,
        );
    },
    async place(to) {
      await rm(to, { recursive: true, force: true });
      await cp(folder, to, { recursive: true });
    },
  };
}
