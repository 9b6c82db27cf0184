/** Reads the README's commands, for the tests that check and run them. */
import { readFileSync } from "node:fs";

export const FIRST_DEPLOY_HEADING = "## Your own platform";
/** The files that those commands leave to commit. */
export const FIRST_DEPLOY_FILES = ["environments/production.ca.pem", "gvfx.production.ts", "images.lock.json"];

/** Returns the lines of the first shell block after `marker`. */
export function readReadmeCommands(marker: string, page = "README.md"): string[] {
  const [, after = ""] = readFileSync(page, "utf8").split(marker);
  const block = /```sh\r?\n([^]*?)```/.exec(after)?.[1];
  if (block === undefined) throw new Error(`${page} has no shell block after "${marker}"`);
  return block.trim().split(/\r?\n/);
}
