/** The standard exit codes, and how a command declares its own. */
import type { Command } from "commander";

export const EXIT_CODE = {
  /** The system is healthy, or the command succeeded. */
  ok: 0,
  /** The system is unhealthy, or the request was refused. */
  failed: 1,
  /** The command could not run or finish. */
  error: 2,
  /** No problem was found, but something could not be checked. */
  inconclusive: 3,
  /** Interrupted by Ctrl-C, SIGTERM or SIGHUP. Shells use this code for SIGINT. */
  interrupted: 130,
} as const;

interface ExitCodes {
  /**
   * Exit code after an unexpected error. Some commands set it to 1 for backward compatibility with scripts.
   * @default the parent command's exit code for errors, or 2
   */
  readonly onError?: number;
  /** Description of the exit codes, for the reference page. @default the standard meanings */
  readonly meanings?: string;
}

const declaredExitCodes = new WeakMap<Command, ExitCodes>();

/** Overrides a command's exit codes, and returns the command. */
export function declareExitCodes(command: Command, codes: ExitCodes): Command {
  declaredExitCodes.set(command, codes);
  return command;
}

export function readExitCodes(command: Command): ExitCodes & { readonly onError: number } {
  return {
    onError: command.parent ? readExitCodes(command.parent).onError : EXIT_CODE.error,
    ...declaredExitCodes.get(command),
  };
}
