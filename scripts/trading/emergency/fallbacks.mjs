// @ts-check
/**
 * Runs `gvfx trading` from the first version that works: the working tree, the standalone copy that a deploy saved, or
 * the last Git commit. Imports only Node's own modules, because any other file may be broken
 * (docs/decisions/0007-trading-safety.md#a-halt-works-from-a-broken-checkout).
 *
 * The saved copy is one bundle, because a failed `npm ci` also removes the compiler. `trading resume` has no fallback,
 * because it can wait until the checkout is fixed.
 */
import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";

const ROOT = resolve(fileURLToPath(import.meta.url), "../../../..");
const [EXIT_REFUSED, EXIT_ERROR, EXIT_INTERRUPTED] = [1, 2, 130];
/** Matches the output of a trading command that worked, which always lists the gateways, as text or as JSON. */
const RESULT = /^ +gateway on |"gateways":/m;

/**
 * Runs one version of the trading command in Node, and returns its exit status; undefined if it printed no result.
 * @typedef {(nodeArguments: readonly string[], cwd?: string) => number | undefined} Attempt
 */

/** @param {string} root @returns {string[]} */
const cliArguments = (root) => [
  "-e",
  'process.execArgv = []; require(process.argv[1]).run("scripts/gvfx.ts")',
  join(root, "scripts/bundle.cjs"),
];

/**
 * @param {import("./arguments.mjs").EmergencyCommand} command
 * @param {NodeJS.ProcessEnv} variables
 * @returns {number} the exit status
 */
export function runWithFallbacks({ args, refusal }, variables) {
  if (refusal) {
    console.error(refusal);
    return EXIT_REFUSED;
  }
  const selector = resolveSelector(variables);
  // Unset npm_lifecycle_script, so that the child process does not recover the flags that `npm run` consumed a second
  // time. They are already in the arguments.
  const env = { ...variables, GVFX_ENV: selector, npm_lifecycle_script: undefined };
  /** @type {Attempt} */
  const attempt = (program, cwd) => {
    const { stdout, status, signal } = spawnSync(process.execPath, [...program, ...args], {
      cwd,
      env,
      stdio: ["inherit", "pipe", "inherit"],
    });
    if (!RESULT.test(String(stdout))) return signal === "SIGINT" ? EXIT_INTERRUPTED : undefined;
    console.log(stdout.toString().trimEnd());
    return status ?? EXIT_ERROR;
  };
  const status = attempt(cliArguments(ROOT)) ?? runSavedCopy(selector, attempt) ?? runLastCommit(selector, attempt);
  if (status !== undefined) return status;
  console.error(
    `\n${args[1] === "halt" ? "TRADING MAY NOT BE HALTED" : "The state of trading is unknown"}: the command cannot run for "${selector}".\n` +
      'Fix: correct the first error above, or follow "Without the laptop" in docs/runbooks/stop-trading.md',
  );
  return EXIT_ERROR;
}

/** Returns the selected environment's name, or the absolute path of its file. @param {NodeJS.ProcessEnv} variables @returns {string} */
function resolveSelector({ GVFX_ENV: selector = "production", INIT_CWD: typedIn = "", npm_package_json: manifest }) {
  if (!/[./]/.test(selector)) return selector;
  const file = resolve(manifest === resolve("package.json") ? typedIn : "", selector);
  const name = /^gvfx\.([a-z0-9-]+)\.ts$/.exec(relative("", file))?.[1];
  return name && existsSync(file) ? name : file;
}

/** @param {string} selector @param {Attempt} attempt @returns {number | undefined} */
function runSavedCopy(selector, attempt) {
  /** @param {string} file @returns {string} */
  const read = (file) => {
    try {
      return readFileSync(file, "utf8").replaceAll("\0", "");
    } catch {
      return "";
    }
  };
  const folder = findStateFolder();
  // Skip duplicate folders made by file synchronization, such as "production 2".
  const names = (folder ? readdirSync(folder) : []).filter((name) => /^[a-z0-9-]+$/.test(name));
  const copies = names.flatMap((name) => {
    const file = join(folder, name, "trading.cjs");
    if (!read(file).startsWith(`// ${JSON.stringify(selector)} `)) return [];
    // If GVFX_ENV is the path of an environment file, use the saved copy of `gvfx trading` only if that file still
    // declares the environment name under which the copy was saved.
    if (!selector.includes("/") || new RegExp(`\\bname["']?: *["']${name}["']`).test(read(selector))) return [file];
    console.error(
      `${selector} no longer names "${name}". To act on that environment, run the command with: node ${file}`,
    );
    return [];
  });
  return copies.length === 1 ? attempt(copies) : undefined;
}

/**
 * Finds a .gvfx folder with a saved copy of `gvfx trading`: in the working directory or a parent, or else in the
 * checkout. Returns "" if there is none.
 * @returns {string}
 */
function findStateFolder() {
  const parents = process
    .cwd()
    .split("/")
    .map((_, depth) => "../".repeat(depth));
  return (
    [...parents, ROOT]
      .map((parent) => join(parent, ".gvfx"))
      .find(
        (folder) =>
          existsSync(folder) && readdirSync(folder).some((name) => existsSync(join(folder, name, "trading.cjs"))),
      ) ?? ""
  );
}

/**
 * Runs the trading command from a temporary copy of Git's HEAD, with symlinks to the checkout's state and packages.
 * @param {string} selector
 * @param {Attempt} attempt
 * @returns {number | undefined}
 */
function runLastCommit(selector, attempt) {
  const env = { PATH: process.env.PATH, HOME: process.env.HOME };
  const hasChanges = spawnSync("git", ["--no-optional-locks", "diff", "--quiet", "HEAD", "--"], { env }).status === 1;
  if (process.cwd() !== ROOT || !existsSync(".git") || !hasChanges) return undefined;
  const folder = mkdtempSync(join(tmpdir(), "gvfx-last-commit-"));
  try {
    spawnSync("sh", ["-c", 'git archive HEAD | tar -xf - -C "$0"', folder], { env });
    for (const name of readdirSync(ROOT))
      if (!existsSync(join(folder, name)) && name !== "dist") symlinkSync(join(ROOT, name), join(folder, name));
    console.error(`\nFalling back to the last commit, without the uncommitted changes, for environment "${selector}".`);
    return attempt(cliArguments(folder), folder);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
