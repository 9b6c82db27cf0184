/** Builds the command lines that messages suggest, in the form that works for this installation and environment. */
import { relative, resolve } from "node:path";
import type { Command } from "commander";
import { RUNS_IN_SOURCE_CHECKOUT, SOURCE_ROOT } from "../../environments/source-root";

export { GVFX_BASE_COMMAND, gvfxInvocation } from "../../environments/invocation";

/**
 * Guards a command that builds or writes files in the source tree.
 * @throws Error if gvfx runs as an installed package
 */
export function requireSourceCheckout(command: Command): void {
  if (RUNS_IN_SOURCE_CHECKOUT) return;
  const typed = fullSubcommandName(command);
  throw new Error(
    `gvfx ${typed} needs a checkout of the platform, but this folder has only the npm package\n` +
      `The command uses the source tree. Nothing was done.\n` +
      `Fix: clone the platform's repository, and run there: npm ci && npm run gvfx -- ${typed}`,
  );
}

/**
 * Returns the path of a platform source file relative to the working directory, to pass to a child process.
 * @param path relative to the source root
 */
export function resolveSourceFile(path: string): string {
  return relative(process.cwd(), resolve(SOURCE_ROOT, path));
}

/** Returns the words after `gvfx` that select a command, for example "data move undo". */
export function fullSubcommandName(command: Command): string {
  return command.parent ? `${fullSubcommandName(command.parent)} ${command.name()}`.trim() : "";
}
