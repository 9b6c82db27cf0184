/** Loads the `.sh` files that are sent to nodes and containers. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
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
 * @param values inserted verbatim: the caller quotes them for the shell
 * @throws Error unless the placeholders and the values have the same names
 */
export function loadShellScript(path: string, values: Readonly<Record<string, string | number>> = {}): string {
  const embedded = typeof EMBEDDED_SHELL_SCRIPTS === "object" ? EMBEDDED_SHELL_SCRIPTS[path] : undefined;
  shellScriptSources[path] = embedded ?? readFileSync(join(SOURCE_ROOT, path), "utf8");
  // Git on Windows may check a file out with CRLF, which a shell reads as part of each command.
  const source = shellScriptSources[path].replace(/^\uFEFF|\r(?=\n)/g, "");
  const unused = new Set(Object.keys(values));
  const script = stripShellComments(source).replace(PLACEHOLDER, (placeholder, name: string) => {
    if (values[name] === undefined) throw new Error(`${path}: no value was given for ${placeholder}`);
    unused.delete(name);
    return String(values[name]);
  });
  if (unused.size > 0) throw new Error(`${path} has no placeholder for ${[...unused].join(", ")}`);
  return script;
}
