/** Reads the app's Convex functions from the Git objects of a commit. */
import { execFile } from "node:child_process";
import { mkdir, rm } from "node:fs/promises";
import { join, resolve } from "node:path";
import { promisify } from "node:util";
import { z } from "zod";
import { ProblemError } from "../../../contracts/problem";
import { isolateGit } from "../../../images/git.cjs";
import type { ProcessEnvVariables } from "../../command/io";
import { parseJson } from "../../command/json";
import { allowInDryRun, refuseInDryRun } from "../../command/write-guard";
import { quoteServerText } from "../../command/plain-text";

export const CONVEX_CONFIG_FILE = "convex.json";
/** Default folder of the Convex functions, used unless convex.json names another. */
export const DEFAULT_FUNCTIONS_FOLDER = "convex/";

/** Paths that are copied with the Convex functions: their configuration, and the packages that they may import. */
export const CONVEX_CONFIG_AND_PACKAGE_PATHS = [CONVEX_CONFIG_FILE, "packages", "tsconfig.base.json"];

/** Runs git, and returns its trimmed output. */
export type GitRunner = (args: readonly string[]) => Promise<string>;

export function createGitRunner(variables: ProcessEnvVariables, signal: AbortSignal | undefined): GitRunner {
  return async (args) => {
    const subcommand = args.find((arg) => !arg.startsWith("-") && !arg.includes("/")) ?? "";
    refuseInDryRun(`run git ${subcommand}`);
    try {
      const { stdout } = await promisify(execFile)("git", [...args], {
        signal,
        maxBuffer: 2 ** 27,
        env: isolateGit(variables),
      });
      return stdout.trim();
    } catch (error) {
      const {
        code,
        stderr = "",
        message,
      } = error as Error & { readonly code?: string | number; readonly stderr?: string };
      if (code === "ENOENT")
        throw new Error("git is not installed, and is needed to fetch the app's functions. Fix: install it");
      throw new Error(`git ${subcommand}: ${quoteServerText(stderr.trim().split("\n").at(-1) || message)}`);
    }
  };
}

const convexConfigSchema = z.object({ functions: z.string().optional() });

/** Returns the repository paths that a Convex deploy needs. */
export async function listConvexDeployPaths(git: GitRunner, repository: string, revision: string): Promise<string[]> {
  const read = (...args: string[]): Promise<string> => allowInDryRun("read", () => git(["-C", repository, ...args]));
  const at = (path: string): Promise<string> => read("ls-tree", "--name-only", revision, "--", path.replace(/\/$/, ""));
  const settings =
    (await at(CONVEX_CONFIG_FILE)) === ""
      ? undefined
      : parseJson(await read("show", `${revision}:${CONVEX_CONFIG_FILE}`));
  const functions =
    settings === undefined
      ? DEFAULT_FUNCTIONS_FOLDER
      : (convexConfigSchema.parse(settings).functions ?? DEFAULT_FUNCTIONS_FOLDER);
  if ((await at(functions)) === "")
    throw new ProblemError(
      "no-functions",
      { revision },
      `the commit ${revision} has no folder ${functions} with Convex functions: it is not a commit of the app`,
    );
  return [functions, ...(await Promise.all(CONVEX_CONFIG_AND_PACKAGE_PATHS.map(at))).filter(Boolean)];
}

/** Replaces the folder `to` with a commit's Convex functions, their configuration and the packages they import. */
export async function extractConvexFunctions(
  git: GitRunner,
  repository: string,
  revision: string,
  to: string,
): Promise<void> {
  refuseInDryRun(`write ${to}`);
  const paths = await listConvexDeployPaths(git, repository, revision);
  await rm(to, { recursive: true, force: true });
  await mkdir(to, { recursive: true, mode: 0o700 });
  const archive = join(to, "source.tar");
  const gitFolder = await git(["-C", repository, "rev-parse", "--absolute-git-dir"]);
  // Ignore the commit's .gitattributes: export-ignore would drop functions, and its filters may fail.
  const withoutAttributes = [
    "-C",
    resolve(to),
    `--git-dir=${gitFolder}`,
    "--work-tree=.",
    "archive",
    "--worktree-attributes",
  ];
  await git([...withoutAttributes, "--format=tar", `--output=${resolve(archive)}`, revision, "--", ...paths]);
  await promisify(execFile)("tar", ["-xf", archive, "-C", to]);
  await rm(archive);
}
