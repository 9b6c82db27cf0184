"use strict";
// Sources that an operator edits, compiled and run: what is wrong with them is told by file, line and column.
const { createRequire, SourceMap } = require("node:module");
const { dirname, relative, resolve } = require("node:path");
const { Script } = require("node:vm");

/** What is wrong with a source; the message is all that an operator needs. */
class SourceError extends Error {}

/**
 * What esbuild makes of a source; nothing is written.
 * @param options esbuild's, beyond those that every source here has
 * @throws SourceError that lists everything that esbuild found
 */
function compiled(options) {
  try {
    return require("esbuild").buildSync({
      bundle: true,
      platform: "node",
      format: "cjs",
      target: "node20",
      legalComments: "none",
      metafile: true,
      write: false,
      ...options,
      logLevel: "silent",
    });
  } catch (error) {
    if (!Array.isArray(error.errors)) throw error;
    const lines = error.errors.map(
      ({ text, location }) =>
        `${location ? `${placeOf(resolve(options.absWorkingDir, location.file), location.line, location.column + 1)}: ` : ""}${text}`,
    );
    const unknown = /^Could not resolve "([^./].*?)"/m.exec(error.errors.map(({ text }) => text).join("\n"))?.[1];
    throw new SourceError(
      `${lines.join("\n")}\nNothing was run: the source does not compile.\nFix: ${unknown ? `npm ci, or if ${unknown} is your own dependency: npm install ${unknown}` : "correct that line or the one before: a comma or a bracket may be missing"}; then rerun the command`,
    );
  }
}

const HEAD = "(function (exports, require, module, __filename, __dirname) {";

/** A compiled text, ready to run as a module. @param file path that it is taken for */
function wrapped(text, file, cachedData) {
  return new Script(`${HEAD}${text}\n})`, { filename: file, cachedData });
}

/**
 * Runs a module. @returns its exports
 * @param file path that it is taken for: what it requires is looked for from there
 * @param map makes the text's source map; only asked when something throws
 * @throws SourceError that names the place in the sources; what was thrown is its cause
 */
function evaluated(script, file, map) {
  const module = { exports: {} };
  try {
    script.runInThisContext()(module.exports, createRequire(file), module, file, dirname(file));
  } catch (error) {
    throw new SourceError(
      `${thrownAt(error, file, map)}${error?.message ?? error}\nNothing was run: the source throws at that line.\nFix: import or define what is missing, or correct that line; then rerun the command`,
      { cause: error },
    );
  }
  return module.exports;
}

/** Where in the sources something was thrown: "environments/eu.ts:3:9: ". */
function thrownAt(error, file, map) {
  const frame = String(error?.stack)
    .split("\n")
    .find((line) => line.includes(`${file}:`));
  const [, line, column] = /:(\d+):(\d+)\)?$/.exec(frame ?? "") ?? [];
  if (!line) return "";
  const at = new SourceMap(JSON.parse(map())).findEntry(line - 1, column - 1 - (line === "1" ? HEAD.length : 0));
  return at.originalSource === undefined
    ? ""
    : `${placeOf(resolve(dirname(file), at.originalSource), at.originalLine + 1, at.originalColumn + 1)}: `;
}

/** As it is found from here, where that is shorter. */
function placeOf(path, line, column) {
  const near = relative(process.cwd(), path);
  return `${near.startsWith("..") ? path : near}:${line}:${column}`;
}

module.exports = { compiled, evaluated, wrapped, SourceError };
