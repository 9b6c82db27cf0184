"use strict";
// Compiles and runs source files that an operator edits, and reports their errors with file, line and column.
const { createRequire, SourceMap } = require("node:module");
const { dirname, relative, resolve } = require("node:path");
const { Script } = require("node:vm");

/** An error in a source file. Its message is sufficient for the operator, without a stack trace. */
class SourceError extends Error {}

const COMPILE_DEFAULTS = {
  bundle: true,
  platform: "node",
  format: "cjs",
  target: "node20",
  legalComments: "none",
  metafile: true,
  write: false,
  logLevel: "silent",
};

/**
 * Bundles sources in memory with esbuild.
 * @param options esbuild options, merged over the common defaults
 * @throws SourceError that lists all of esbuild's errors
 */
function compileSources(options) {
  try {
    return require("esbuild").buildSync({ ...COMPILE_DEFAULTS, ...options });
  } catch (error) {
    if (!Array.isArray(error.errors)) throw error;
    const lines = error.errors.map(
      ({ text, location }) =>
        `${location ? `${formatLocation(resolve(options.absWorkingDir, location.file), location.line, location.column + 1)}: ` : ""}${text}`,
    );
    const unknown = /^Could not resolve "([^./].*?)"/m.exec(error.errors.map(({ text }) => text).join("\n"))?.[1];
    throw new SourceError(
      `${lines.join("\n")}\nNothing was run: the source does not compile.\n` +
        `Fix: ${
          unknown
            ? `npm ci, or if ${unknown} is your own dependency: npm install ${unknown}`
            : "correct that line or the one before: a comma or a bracket may be missing"
        }` +
        `; then rerun the command`,
    );
  }
}

const MODULE_WRAPPER_PREFIX = "(function (exports, require, module, __filename, __dirname) {";

/**
 * Wraps compiled code in a CommonJS module function, and returns it as a `vm.Script`.
 * @param file the file name to show in stack traces
 */
function createModuleScript(text, file, cachedData) {
  return new Script(`${MODULE_WRAPPER_PREFIX}${text}\n})`, { filename: file, cachedData });
}

/**
 * Runs a script as a CommonJS module, and returns its exports.
 * @param file the module's path, from which `require` resolves
 * @param map returns the script's source map; called only if the module throws
 * @throws SourceError with the source location, and the thrown error as its cause
 */
function runModuleScript(script, file, map) {
  const module = { exports: {} };
  try {
    script.runInThisContext()(module.exports, createRequire(file), module, file, dirname(file));
  } catch (error) {
    throw new SourceError(
      `${locateError(error, file, map)}${error?.message ?? error}\n` +
        `Nothing was run: the source throws at that line.\n` +
        `Fix: import or define what is missing, or correct that line; then rerun the command`,
      { cause: error },
    );
  }
  return module.exports;
}

/**
 * Returns the source location of a thrown error as a message prefix, such as "environments/eu.ts:3:9: ", or "" if it is
 * unknown.
 */
function locateError(error, file, map) {
  const frame = String(error?.stack)
    .split("\n")
    .find((line) => line.includes(`${file}:`));
  const [, line, column] = /:(\d+):(\d+)\)?$/.exec(frame ?? "") ?? [];
  if (!line) return "";
  const at = new SourceMap(JSON.parse(map())).findEntry(
    line - 1,
    column - 1 - (line === "1" ? MODULE_WRAPPER_PREFIX.length : 0),
  );
  return at.originalSource === undefined
    ? ""
    : `${formatLocation(resolve(dirname(file), at.originalSource), at.originalLine + 1, at.originalColumn + 1)}: `;
}

/** Formats `path:line:column`. The path is relative if it is inside the working directory. */
function formatLocation(path, line, column) {
  const relativePath = relative(process.cwd(), path);
  return `${relativePath.startsWith("..") ? path : relativePath}:${line}:${column}`;
}

module.exports = { COMPILE_DEFAULTS, compileSources, createModuleScript, runModuleScript, SourceError };
