/** Derives an image tag from a checkout's commit, so that a tag identifies exactly one source revision. */
import { spawnSync } from "node:child_process";
import { ProblemError } from "../../../contracts/problem";
import { isolateGit } from "../../../images/git.cjs";
import { pluralize } from "../../command/format";
import type { DockerClient } from "../../systems/docker";

/**
 * Runs git in `folder`.
 * @returns its output, or undefined if it exits with an error
 * @throws Error if git cannot be started
 */
type RunGit = (folder: string, args: readonly string[]) => string | undefined;

const runGit: RunGit = (folder, args) => {
  const { error, status, stdout } = spawnSync("git", ["-C", folder, ...args], {
    env: isolateGit(process.env),
    encoding: "utf8",
  });
  if (error)
    throw new Error(
      `git, which identifies an image's source revision, ` +
        `${(error as NodeJS.ErrnoException).code === "ENOENT" ? "is not installed, or not on PATH; install it" : `did not start: ${error.message}`}`,
    );
  return status === 0 ? stdout.trim() : undefined;
};

/**
 * Returns the checkout's commit hash, for use as an image tag.
 * @param allowDirty accept uncommitted changes, and append "-dirty-" and a timestamp to the tag
 * @throws Error if the folder is not a checkout, or has uncommitted changes without `allowDirty`
 */
export function deriveImageTagFromCommit(
  folder: string,
  {
    allowDirty,
    now,
    runCommand = runGit,
  }: { readonly allowDirty: boolean; readonly now: Date; readonly runCommand?: RunGit },
): string {
  const head = runCommand(folder, ["rev-parse", "HEAD"]);
  if (head === undefined)
    throw new ProblemError(
      "no-checkout",
      { folder },
      `${folder} is not a checkout of the app: git finds no commit there; clone the app, and pass its folder with --source`,
    );
  const changes = (runCommand(folder, ["status", "--porcelain"]) ?? "").split("\n").filter(Boolean);
  if (changes.length === 0) return head;
  if (!allowDirty)
    throw new ProblemError(
      "uncommitted",
      { folder, changes },
      `${folder} has ${pluralize(changes.length, "uncommitted change")}, ` +
        `starting with ${changes[0].trim()}: the image could not be traced to a commit; commit them, or pass --allow-dirty`,
    );
  return `${head}-dirty-${now.toISOString().replace(/\D/g, "").slice(0, 14)}`;
}

/**
 * Returns the local reference of the image to push. For a checkout with uncommitted changes, whose tags include the
 * build time, returns the newest such build of the same commit.
 */
export async function findBuiltImage(
  engine: Pick<DockerClient, "call">,
  repository: string,
  tag: string,
): Promise<string> {
  const [prefix] = /^.+-dirty-/.exec(tag) ?? [];
  if (!prefix) return `${repository}:${tag}`;
  // Docker's reference filter matches Docker Hub's repositories only without their host.
  const pattern = `${repository.replace(/^(index\.)?docker\.io\//, "")}:${prefix}*`;
  const { output } = await engine.call(["images", "--format", "{{.Tag}}", pattern]);
  return `${repository}:${output.split("\n").sort().at(-1) || tag}`;
}
