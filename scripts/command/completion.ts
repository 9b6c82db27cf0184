/** Lets a command tell later hooks that it did all of its work, when its exit status also covers a check of the result. */
import type { Command } from "commander";

const completed = new WeakSet<Command>();

export function markWorkComplete(command: Command): void {
  completed.add(command);
}

export const isWorkComplete = (command: Command): boolean => completed.has(command);
