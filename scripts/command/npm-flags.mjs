// @ts-check
/**
 * Detects the flags that npm kept for itself because no `--` preceded them. npm's debug log has the command line.
 * Its `npm_config_*` variables are only a fallback: they omit some flags, such as --only, and include .npmrc's settings.
 */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

/** @typedef {Readonly<Record<string, string | undefined>>} Variables */

/**
 * Maps options in npm's debug log back to the flag that was typed. npm reads each letter of these flags as a shorthand,
 * so `--plan` is logged as `--parseable --long --all --no-yes`.
 */
const EXPANSIONS = [
  ['"--parseable" "--long" "--all" "--no-yes"', '"--plan"'],
  ['"--force"', '"-f"'],
  ['"--no-yes"', '"-n"'],
];
/** Flags that are meant for npm, even after the script's name. */
const NPM_FLAGS = / "--(?:loglevel|prefix)" "[^"]*"| "--(?:if-present|(?:no-)?(?:color|progress))"/g;

/**
 * Returns a program's arguments as they were typed, or undefined if npm consumed none of its flags.
 * @param {string} program its file name, without the extension
 * @param {readonly string[]} args the arguments that it received
 * @param {readonly string[]} flags the long flags that it accepts
 * @param {Variables} variables
 * @returns {string[] | undefined}
 */
export function recoverFlagsConsumedByNpm(program, args, flags, variables) {
  // Match only an npm script whose command ends with the program's name and any subcommands. Any other script adds
  // arguments that could not be told apart from the typed ones.
  const script = new RegExp(`(?:^|[ /"'])${program}(?:\\.\\w+)?["']?((?: [\\w-]+)*)$`).exec(
    variables.npm_lifecycle_script ?? "",
  );
  if (!script) return undefined;
  const fixed = script[1].split(" ").slice(1);
  const isNpx = variables.npm_lifecycle_event === "npx";
  const name = isNpx ? program : (variables.npm_lifecycle_event ?? "");
  const known = [...new Set([...flags, "--dry-run"])].filter((flag) => !(isNpx && flag === "--yes"));
  const logged = readLoggedCommandLine([name, ...args.slice(fixed.length)].join(" "), variables);
  if (!logged) {
    const swallowed = known.flatMap((flag) => (args.includes(flag) ? [] : readFlagFromVariables(flag, variables)));
    return swallowed.length > 0 ? [...args, ...swallowed] : undefined;
  }
  const start = logged.indexOf(name);
  const separator = logged.includes("--") ? logged.indexOf("--") : logged.length;
  const early = logged.slice(0, start).filter((word) => known.includes(word));
  if (early.length === 0 && !logged.slice(start, separator).some((word) => /^-./.test(word))) return undefined;
  return [...fixed, ...logged.filter((_, index) => index > start && index !== separator), ...early];
}

/**
 * Returns the arguments of the newest running npm process whose title ends with `words`, from its debug log.
 * @param {string} words
 * @param {Variables} variables
 * @returns {string[] | undefined}
 */
function readLoggedCommandLine(words, variables) {
  const folder = variables.npm_config_logs_dir || join(variables.npm_config_cache ?? "", "_logs");
  for (const file of tryRead(() => readdirSync(folder).sort().reverse()) ?? []) {
    const log = tryRead(() => readFileSync(join(folder, file), "utf8")) ?? "";
    const [, title, line] = /^\d+ verbose title (.*)\n\d+ verbose argv (.*)$/m.exec(log) ?? [];
    if (!title?.endsWith(` ${words}`) || /^\d+ verbose exit /m.test(log)) continue;
    const [own, ...passed] = line.split(' "--"');
    const typed = EXPANSIONS.reduce((text, [expanded, flag]) => text.replaceAll(expanded, flag), own);
    const literals = [typed.replace(NPM_FLAGS, ""), ...passed].join(' "--"').match(/"(?:[^"\\]|\\.)*"/g);
    return tryRead(() => JSON.parse(`[${literals}]`));
  }
  return undefined;
}

/** @param {string} flag @param {Variables} variables @returns {string[]} */
function readFlagFromVariables(flag, variables) {
  const key = { "--plan": "parseable", "--to": "token_description" }[flag];
  const value =
    variables[`npm_config_${flag.replace(/^--(no-)?/, "").replaceAll("-", "_")}`] ?? variables[`npm_config_${key}`];
  // Ignore --yes and --registry, which often come from an .npmrc and not from the command line.
  if (["--yes", "--registry"].includes(flag)) return [];
  if (flag.startsWith("--no-")) return value === "" ? [flag] : [];
  return value ? [value === "true" ? flag : `${flag}=${value}`] : [];
}

/** @template T @param {() => T} read @returns {T | undefined} */
function tryRead(read) {
  try {
    return read();
  } catch {
    // npm's debug log may be missing: logging can be off, and npm deletes old logs at any time.
    return undefined;
  }
}
