/** Builds the command lines that messages suggest, in the form that works for this installation and environment. */
import { relative, resolve } from "node:path";
import type { Command } from "commander";
import { SOURCE_ROOT } from "../../environments/source-root";

export { GVFX_BASE_COMMAND, gvfxInvocation } from "../../environments/invocation";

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
