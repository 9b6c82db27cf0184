/** Reads the README's commands, for the tests that check and run them. */
import { readFileSync } from "node:fs";

/** Returns the lines of the first shell block after `marker`. */
export function readReadmeCommands(marker: string, page = "README.md"): string[] {
  const [, after = ""] = readFileSync(page, "utf8").split(marker);
  const block = /```sh\r?\n([^]*?)```/.exec(after)?.[1];
  if (block === undefined) throw new Error(`${page} has no shell block after "${marker}"`);
  return block.trim().split(/\r?\n/);
}
