/** With what commands end. */
import type { Command } from "commander";

export const STATUS = {
  /** It is well, or it is done. */
  well: 0,
  /** It is not well, or it was refused: the answer says what. */
  notWell: 1,
  /** It could not be asked or done. */
  notDone: 2,
  /** Nothing is known to be amiss, and not all of it could be seen. */
  inconclusive: 3,
  /** Ctrl-C, SIGTERM or SIGHUP: what shells give a process that SIGINT ended. */
  interrupted: 130,
} as const;

/** Released before there was one table: what could not be done ends with 1 there, and scripts may rely on it. */
const NOT_DONE_IS_1 =
  /^(preview|doctor|diff|deploy|review|rotate|authority|images|hcp|why|lab|render|docs|drill (singleton|report|clean))\b/;
/** Commands whose statuses mean something else altogether, as their help says. */
export const OWN_STATUSES: Readonly<Record<string, string>> = {
  diff: "0 no change, 2 changes, 1 a broken guardrail or a stack that could not be planned",
  exec: "that of the command which was run",
  "hcp init": "0 all is there, 1 variables are missing, 2 with --plan when something would be changed",
  "lab exec": "that of the command which was run",
};

/** What is typed after gvfx to get to a command. */
export function nameOf(command: Command): string {
  const names: string[] = [];
  for (let at: Command | null = command; at?.parent; at = at.parent) names.unshift(at.name());
  return names.join(" ");
}

export function statusOfFailure(command: Command): number {
  return NOT_DONE_IS_1.test(nameOf(command)) ? STATUS.notWell : STATUS.notDone;
}
