/**
 * Keeps files with secrets out of git. The rules are written with the files, because a project that uses the platform
 * as a package lacks this repository's .gitignore.
 */
import { spawnSync } from "node:child_process";
import { appendFileSync, existsSync, mkdirSync, readFileSync } from "node:fs";
import { basename, dirname, join, relative, resolve } from "node:path";
import { ProblemError } from "./problem";
import { quoteShellWord } from "./shell";

/** Matches the start of a path, up to the innermost folder that holds only the platform's generated files. */
const OWN_FOLDER = /^(.*\/)?(\.gvfx|cdktf\.out(\.[^/]+)?)(?=\/|$)/;

/** Runs git in `folder`. @returns its output; undefined if it fails, as outside a work tree, or is not installed */
function git(folder: string, ...args: readonly string[]): string | undefined {
  const { status, stdout } = spawnSync("git", args, { cwd: folder, encoding: "utf8" });
  return status === 0 ? stdout : undefined;
}

function appendMissingLines(file: string, lines: readonly string[]): void {
  const text = existsSync(file) ? readFileSync(file, "utf8") : "";
  const missing = lines.filter((line) => !text.split(/\r?\n/).includes(line));
  if (missing.length === 0) return;
  mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
  appendFileSync(file, `${text === "" || text.endsWith("\n") ? "" : "\n"}${missing.join("\n")}\n`);
}

/** Adds a pattern to a folder's .gitignore, which npm also obeys, and which applies to a later `git init` too. */
export function ignoreInFolder(folder: string, pattern: string): void {
  appendMissingLines(join(folder, ".gitignore"), [pattern]);
}

/**
 * Makes the `.gvfx` or `cdktf.out` folder that contains `path` ignore itself.
 * @returns false if `path` is in no such folder
 */
export function ignoreOwnFolder(path: string): boolean {
  const [folder] = OWN_FOLDER.exec(relative("", path)) ?? [];
  if (folder !== undefined) ignoreInFolder(folder, "*");
  return folder !== undefined;
}

const escapePattern = (name: string): string => name.replace(/[\\*?[ ]/g, "\\$&").replace(/[\r\n]/g, "?");

/**
 * Ignores names in one of the operator's folders. In a work tree the rules go to .git/info/exclude, so that no tracked
 * file changes. A project that is no repository yet gets a .gitignore, and any other folder is left alone.
 */
export function excludeNames(folder: string, patterns: readonly string[]): void {
  const [, list, prefix] = /^(.*)\n([^]*)\n$/.exec(git(folder, ...LOCATE_EXCLUDE_FILE) ?? "") ?? [];
  const anchor = (start: string): string[] => patterns.map((pattern) => `/${escapePattern(start)}${pattern}`);
  if (list !== undefined) appendMissingLines(resolve(folder, list), anchor(prefix));
  else if (existsSync("package.json") && relative("", folder).split("/")[0] !== "..")
    appendMissingLines(join(folder, ".gitignore"), anchor(""));
}
const LOCATE_EXCLUDE_FILE = ["rev-parse", "--git-path", "info/exclude", "--show-prefix"];

/**
 * Makes git ignore a file that is about to be written, and its temporary files. Its folder must exist.
 * @throws ProblemError if `git add` would still stage the file
 */
export function keepOutOfGit(path: string): void {
  if (ignoreOwnFolder(dirname(path))) return;
  const [folder, name] = [dirname(path), basename(path)];
  const isIgnored = (suffix: string): boolean => git(folder, "check-ignore", `./${name}${suffix}`) !== undefined;
  if (["", ".part", ".1.tmp"].every(isIgnored)) return;
  const pattern = escapePattern(name);
  requireUntracked(folder, `:(literal)${name}`);
  excludeNames(folder, [pattern, `${pattern}.part`, `${pattern}.*.tmp`]);
  if (isIgnored("") || git(folder, "rev-parse", "--is-inside-work-tree") !== "true\n") return;
  throw new ProblemError(
    "secret-not-ignored",
    { path },
    `${path} was not written: it would hold secrets, and a "!" rule in a .gitignore lets git add it.\n` +
      "Fix: choose a path in .gvfx, or outside the repository",
  );
}

/** @throws ProblemError if git tracks a file that matches one of `pathspecs`, since no ignore rule applies to it */
export function requireUntracked(folder: string, ...pathspecs: readonly string[]): void {
  const names = (git(folder, "ls-files", "-z", "--", ...pathspecs) ?? "").split("\0").filter(Boolean);
  if (names.length === 0) return;
  const files = names.map((name) => join(folder, name));
  throw new ProblemError(
    "secret-tracked",
    { files },
    `git tracks ${files.join(", ")}, so the next commit would contain the secrets that are written there.\n` +
      `Fix: git -C ${quoteShellWord(folder)} rm --cached -f -- ${names.map((name) => quoteShellWord(name)).join(" ")}, and commit. ` +
      "If a state was pushed, replace its keys (docs/guides/secrets.md#keep-secrets-out-of-git)",
  );
}
