/** Builds the command lines that messages suggest, in the form that works for this installation and environment. */
import { quoted } from "../../contracts/shell";
import { relative, resolve } from "node:path";
import type { Command } from "commander";
import { DEFAULT_ENVIRONMENT, environmentSelector } from "../../environments/load";
import { IN_CHECKOUT, SOURCE_ROOT } from "../../environments/source-root";

/** The command that runs gvfx here, without the GVFX_ENV prefix. */
export const GVFX_BASE_COMMAND = IN_CHECKOUT ? "npm run gvfx --" : "npx gvfx";

/** Quotes a word of a suggested command line, unless a shell would read it unchanged. */
export function quoteIfNeeded(word: string): string {
  return /^[\w@:,./+-]+$/.test(word) ? word : quoted(word);
}

/**
 * Returns the `GVFX_ENV=… ` prefix that selects the named environment for gvfx or cdktf, or "" for the default
 * environment.
 */
function gvfxEnvPrefix(name: string): string {
  const selector = environmentSelector(name);
  if (selector === DEFAULT_ENVIRONMENT) return "";
  return `GVFX_ENV=${quoteIfNeeded(selector)} `;
}

/** Returns the command that runs gvfx for the named environment, for example "GVFX_ENV=staging npm run gvfx --". */
export function gvfxInvocation(name: string): string {
  return gvfxEnvPrefix(name) + GVFX_BASE_COMMAND;
}

/**
 * Guards a command that builds or writes files in the source tree.
 * @throws Error if gvfx runs as an installed package
 */
export function requireSourceCheckout(command: Command): void {
  if (IN_CHECKOUT) return;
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
