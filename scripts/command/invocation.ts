/** How commands are typed where this runs: every message that names one takes it from here. */
import { quoted } from "../../contracts/shell";
import { relative, resolve } from "node:path";
import type { Command } from "commander";
import { DEFAULT_ENVIRONMENT, selectorOf } from "../../environments/load";
import { IN_CHECKOUT, SOURCES } from "../../environments/place";

/** gvfx, without an environment. */
export const GVFX = IN_CHECKOUT ? "npm run gvfx --" : "npx gvfx";

/** What precedes any command, cdktf's too, so it works on an environment: nothing for the default one. @param name the environment's */
export function environmentPrefix(name: string): string {
  const selector = selectorOf(name);
  if (selector === DEFAULT_ENVIRONMENT) return "";
  return `GVFX_ENV=${/^[\w./@:+-]+$/.test(selector) ? selector : quoted(selector)} `;
}

/** gvfx for an environment: "GVFX_ENV=staging npm run gvfx --". @param name the environment's */
export function gvfxFor(name: string): string {
  return environmentPrefix(name) + GVFX;
}

/** @throws Error where the package is installed: the command builds or writes what lies beside the sources */
export function requireCheckout(command: Command): void {
  if (IN_CHECKOUT) return;
  const typed = commandPath(command);
  throw new Error(
    `gvfx ${typed} needs a checkout of the platform, but this folder has only the npm package\n` +
      `The command uses the source tree. Nothing was done.\n` +
      `Fix: clone the platform's repository, and run there: npm ci && npm run gvfx -- ${typed}`,
  );
}

/** Path of one of the platform's own files from here, for a program that is started. @param path below the sources' root */
export function resolveSourceFile(path: string): string {
  return relative(process.cwd(), resolve(SOURCES, path));
}

/** The words after `gvfx` that select a command: "data move undo". */
export function commandPath(command: Command): string {
  return command.parent ? `${commandPath(command.parent)} ${command.name()}`.trim() : "";
}
