/** The earlier releases, whose programs some tests run from git's history. */
import { spawnSync } from "node:child_process";

/** Each release that changed the backup's format, and 1.3.0 (267237fa). */
export const RELEASES = ["10bdb83", "6530c7e", "4f862bd", "67f78c0f", "267237fa"];

/** Returns a suffix for the test's title if the release's commit is missing, and otherwise "". */
export function historySkipReason(release: string): string {
  const { status } = spawnSync("git", ["cat-file", "-e", `${release}^{commit}`], { cwd: __dirname });
  return status === 0 ? "" : " (skipped: git history lacks this commit; in a shallow clone, run git fetch --unshallow)";
}
