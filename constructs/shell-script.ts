/** Loads the `.sh` files that are sent to nodes and containers. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { interpolateShell, type ShellValue } from "../contracts/shell";
import { SOURCE_ROOT } from "../environments/source-root";

const PLACEHOLDER = /@@([A-Z][A-Z0-9_]*)@@/g;
const COMMENT_LINE = /^[ \t]*#(?: .*)?\n/gm;

/** Shell scripts by path. Defined only in the standalone `gvfx trading` build (scripts/trading/emergency/save.ts). */
declare const EMBEDDED_SHELL_SCRIPTS: Readonly<Record<string, string>> | undefined;

/** Contents of the shell scripts that this process has loaded, by path. */
export const shellScriptSources: Record<string, string> = {};

/** Removes a shell script's whole-line comments, except the shebang, so that editing a comment restarts no job. */
export function stripShellComments(source: string): string {
  return source.replace(COMMENT_LINE, "");
}

/**
 * Returns a script without its comments, with each `@@NAME@@` replaced.
 * @param path relative to the repository's root
 * @param values each is quoted for the position of its placeholder, unless it is marked with `shellCode`
 * @throws Error unless the placeholders and the values have the same names
 */
export function loadShellScript(path: string, values: Readonly<Record<string, ShellValue>> = {}): string {
  const embedded = typeof EMBEDDED_SHELL_SCRIPTS === "object" ? EMBEDDED_SHELL_SCRIPTS[path] : undefined;
  shellScriptSources[path] = embedded ?? readFileSync(join(SOURCE_ROOT, path), "utf8");
  // Git on Windows may check a file out with CRLF, which a shell reads as part of each command.
  const source = shellScriptSources[path].replace(/^\uFEFF|\r(?=\n)/g, "");
  const pieces = stripShellComments(source).split(PLACEHOLDER);
  const [parts, names] = [0, 1].map((parity) => pieces.filter((_, at) => at % 2 === parity));
  const missing = names.find((name) => values[name] === undefined);
  if (missing) throw new Error(`${path}: no value was given for @@${missing}@@`);
  const unused = Object.keys(values).filter((name) => !names.includes(name));
  if (unused.length > 0) throw new Error(`${path} has no placeholder for ${unused.join(", ")}`);
  return interpolateShell(
    parts,
    names.map((name) => values[name]),
  );
}
