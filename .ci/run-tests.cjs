"use strict";
/**
 * Runs the test sets in test-sets.cjs, and reports the tests that did not run. A set that changes the checkout fails.
 * Usage: `node .ci/run-tests.cjs [--list] [--fail-on-skip] [SET...]`. By default, it runs the sets that are required
 * for every commit. For `--record [--minutes N] [--since COMMIT]`, see "Release a version" in CONTRIBUTING.md.
 */
const { execFileSync, spawnSync } = require("node:child_process");
const { existsSync, lstatSync, readFileSync } = require("node:fs");
const { join, relative, resolve } = require("node:path");
const { parseArgs, stripVTControlCharacters } = require("node:util");
const { createTemporaryFolder } = require("../__tests__/jest/temporary-folder.cjs");
const { recordSets } = require("./record-tests.cjs");
const { commit, scheduled } = require("./test-sets.cjs");

const ROOT = join(__dirname, "..");
const SETS = { ...commit, ...scheduled };
const OPTIONS = {
  list: { type: "boolean" },
  "fail-on-skip": { type: "boolean" },
  record: { type: "boolean" },
  minutes: { type: "string" },
  since: { type: "string" },
};
/** How much of a set's failures its summary repeats. */
const [SHOWN_FAILURES, SHOWN_LINES, SHOWN_COLUMNS] = [2, 24, 160];
/** Cache of the test files that each npm script selects. @type {Record<string, string[]>} */
const filesByScript = {};

/** @param {string} name @returns {string[]} the set's files, relative to the repository */
function listFiles(name) {
  const { script, only = [""], except = [] } = SETS[name];
  filesByScript[script] ??= JSON.parse(
    execFileSync("npm", ["run", "--silent", script, "--", "--listTests", "--json"], { cwd: ROOT, encoding: "utf8" }),
  ).map((file) => relative(ROOT, file));
  const matches = (file, prefixes) => prefixes.some((prefix) => file.startsWith(`__tests__/${prefix}`));
  return filesByScript[script].filter((file) => matches(file, only) && !matches(file, except)).sort();
}

/** Returns the variables of a set. In a lab, those that name the app or Convex would replace the doubles. */
function buildVariables(name) {
  const { lab, app, convex } = SETS[name];
  return {
    ...(name in scheduled && { GVFX_E2E: "all" }),
    ...process.env,
    ...(lab && !app && { GVFX_APP_SOURCE: undefined }),
    GVFX_LAB_CONVEX: convex ? (process.env.GVFX_LAB_CONVEX ?? "official") : undefined,
  };
}

/**
 * Repeats the first failures for the summary, because a CI service may show only the end of a long log.
 * @param {{ name: string, status: string, message?: string, assertionResults: object[] }[]} files from Jest's report
 * @returns {string[]}
 */
function formatFirstFailures(files) {
  const failures = files.flatMap(({ name, status, message, assertionResults }) => {
    const failed = assertionResults.filter((test) => test.status === "failed");
    // A file that cannot be loaded fails without a failed test.
    return status === "failed" && failed.length === 0 ? [{ fullName: name, failureMessages: [message] }] : failed;
  });
  return failures.slice(0, SHOWN_FAILURES).flatMap(({ fullName, failureMessages = [] }) => {
    const lines = stripVTControlCharacters(failureMessages.join("\n"))
      .split("\n")
      .filter((line) => line && !/^\s+at .*(node_modules|node:internal|<anonymous>\))/.test(line));
    const half = SHOWN_LINES / 2;
    const shown = lines.length > SHOWN_LINES ? [...lines.slice(0, half), "...", ...lines.slice(-half)] : lines;
    return [`  failed: ${fullName}`, ...shown.map((line) => `    ${line.slice(0, SHOWN_COLUMNS)}`)];
  });
}

/**
 * @param {string} name
 * @param {string} output file for Jest's report
 * @param {boolean} failsOnSkip
 * @returns {{ ok: boolean, lines: string[] }}
 */
function runSet(name, output, failsOnSkip) {
  const files = listFiles(name);
  if (files.length === 0) return { ok: false, lines: [`${name}: FAILED, no test file matches`] };
  console.log(`\n== tests: ${name}`);
  const began = Date.now();
  const args = [
    ...(SETS[name].serial ? ["--runInBand"] : []),
    "--ci",
    "--json",
    "--outputFile",
    output,
    "--runTestsByPath",
    ...files,
  ];
  const { status } = spawnSync("npm", ["run", "--silent", SETS[name].script, "--", ...args], {
    cwd: ROOT,
    stdio: "inherit",
    env: buildVariables(name),
  });
  if (!existsSync(output)) return { ok: false, lines: [`${name}: FAILED before it could report`] };

  const { testResults, numPassedTests, numFailedTests } = JSON.parse(readFileSync(output, "utf8"));
  const skipped = testResults
    .flatMap((file) => file.assertionResults)
    .filter((test) => !["passed", "failed"].includes(test.status));
  const complete = skipped.length === 0 && numPassedTests > 0;
  const required = failsOnSkip || name in scheduled || (name === "lifecycle" && Boolean(process.env.GVFX_REQUIRE_LAB));
  const ok = status === 0 && (complete || !required);
  const verdict = !ok ? "FAILED" : numPassedTests > 0 ? "ok" : "NOT RUN";
  const seconds = Math.round((Date.now() - began) / 1_000);
  const lines = [
    `${name}: ${verdict}, ${numPassedTests} passed, ${numFailedTests} failed, ${skipped.length} skipped, ${seconds} s`,
    ...skipped.map((test) => `  skipped: ${test.fullName}`),
    ...formatFirstFailures(testResults),
  ];
  if (name === "lifecycle" && skipped.length > 0)
    lines.push("THE LAB DID NOT RUN: deploy, data move, cutover, node loss, restore and rollback were not tested.");
  return { ok, lines };
}

/**
 * Returns the modification time of each file that git does not ignore; none outside a repository. Unlike the content,
 * it also shows an edit that was reverted.
 */
function readModificationTimes() {
  const args = ["ls-files", "-z", "--cached", "--others", "--exclude-standard"];
  const files = spawnSync("git", args, { cwd: ROOT, encoding: "utf8" }).stdout?.split("\0").filter(Boolean) ?? [];
  return new Map(files.map((file) => [file, lstatSync(resolve(ROOT, file), { throwIfNoEntry: false })?.mtimeMs]));
}

/** Runs a set, and fails it if a file of the checkout was created, edited or deleted meanwhile. */
function runSetWithoutChanges(name, output, failsOnSkip) {
  const before = readModificationTimes();
  const result = runSet(name, output, failsOnSkip);
  const after = readModificationTimes();
  const changed = [...new Set([...before.keys(), ...after.keys()])].filter(
    (file) => before.get(file) !== after.get(file),
  );
  if (changed.length === 0) return result;
  const lines = [
    `${name}: FAILED, the checkout changed while the tests ran: ${changed.join(", ")}`,
    "  Fix: make the test edit a copy of the checkout. If you edited the checkout yourself, run the test set again",
  ];
  return { ok: false, lines: [...result.lines, ...lines] };
}

/** @returns {Promise<number>} the exit status @throws Error for wrong arguments, or if no set can run */
async function main() {
  const { values, positionals } = parseArgs({ allowPositionals: true, options: OPTIONS });
  const unknown = positionals.filter((name) => !Object.hasOwn(SETS, name));
  if (unknown.length > 0)
    throw new Error(`Unknown test set: ${unknown.join(", ")}.\nFix: choose from ${Object.keys(SETS).join(", ")}`);
  if (values.record && !values.list) return recordSets(positionals, values);
  if (values.minutes !== undefined || values.since !== undefined)
    throw new Error("--minutes and --since apply only to a recorded run.\nFix: use npm run test:all");
  const names = positionals.length > 0 ? positionals : Object.keys(values.record ? SETS : commit);
  if (values.list) {
    console.log(JSON.stringify(Object.fromEntries(names.map((name) => [name, listFiles(name)])), null, 2));
    return 0;
  }
  const reports = createTemporaryFolder();
  const results = names.map((name) =>
    runSetWithoutChanges(name, join(reports, `${name}.json`), values["fail-on-skip"]),
  );
  console.log(["\n== summary", ...results.flatMap(({ lines }) => lines)].join("\n"));
  return results.every(({ ok }) => ok) ? 0 : 1;
}

main().then(
  (status) => (process.exitCode = status),
  (error) => {
    console.error(error.message);
    process.exitCode = 2;
  },
);
