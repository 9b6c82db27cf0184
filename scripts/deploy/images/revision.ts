/** The tag of what is built from a checkout: its commit, so a tag never means two things. */
import { spawnSync } from "node:child_process";
import { ProblemError } from "../../../contracts/problem";
import { pluralize } from "../../command/format";

/** @param args of git, without the folder @returns undefined when it fails @throws Error when it cannot be started */
export type Git = (folder: string, args: readonly string[]) => string | undefined;

export const git: Git = (folder, args) => {
  const { error, status, stdout } = spawnSync("git", ["-C", folder, ...args], { encoding: "utf8" });
  if (error)
    throw new Error(
      `git, which identifies an image's source revision, ` +
        `${(error as NodeJS.ErrnoException).code === "ENOENT" ? "is not installed, or not on PATH; install it" : `did not start: ${error.message}`}`,
    );
  return status === 0 ? stdout.trim() : undefined;
};

/**
 * @param allowDirty take a checkout with changes, under a tag that says so and when
 * @throws Error when the folder is no checkout, or has changes
 */
export function revisionTag(
  folder: string,
  { allowDirty, now, ask = git }: { readonly allowDirty: boolean; readonly now: Date; readonly ask?: Git },
): string {
  const head = ask(folder, ["rev-parse", "HEAD"]);
  if (head === undefined)
    throw new ProblemError(
      "no-checkout",
      { folder },
      `${folder} is not a checkout of the app: git finds no commit there; clone the app, and pass its folder with --source`,
    );
  const changes = (ask(folder, ["status", "--porcelain"]) ?? "").split("\n").filter(Boolean);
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
