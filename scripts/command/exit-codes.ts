/** The standard exit codes, and how a command declares its own. */
import type { Command } from "commander";

export const EXIT = {
  /** Healthy, or done. */
  ok: 0,
  /** Unhealthy, or refused. */
  failed: 1,
  /** The command could not run or finish. */
  error: 2,
  /** No problem was found, but something could not be checked. */
  inconclusive: 3,
  /** Ctrl-C, SIGTERM or SIGHUP, as shells report SIGINT. */
  interrupted: 130,
} as const;

export interface ExitCodes {
  /** After an unexpected error. Commands that were released with 1 keep it: scripts rely on it. @default the parent command's, or 2 */
  readonly onError?: number;
  /** For the reference page. @default the standard meanings */
  readonly meanings?: string;
}

const declared = new WeakMap<Command, ExitCodes>();

/** @returns the same command */
export function declareExitCodes(command: Command, codes: ExitCodes): Command {
  declared.set(command, codes);
  return command;
}

export function readExitCodes(command: Command): ExitCodes & { readonly onError: number } {
  return { onError: command.parent ? readExitCodes(command.parent).onError : EXIT.error, ...declared.get(command) };
}
