"use strict";
// Compiles a source file in runtime/ to the text that is embedded in a Nomad job. A change of that text restarts the
// job, so it must not depend on comments, formatting, or where the platform is installed.
const { createHash } = require("node:crypto");
const { readFileSync } = require("node:fs");
const { basename, dirname, join } = require("node:path");
const { compileSources } = require("../../environments/compile.cjs");

/**
 * Placeholder in a compiled program that is replaced with its version: the hash of the text before that replacement.
 * See runtime/shared/version.ts.
 */
const VERSION_PLACEHOLDER = "@@BUNDLE_VERSION@@";

/**
 * @typedef {{ text: string, inputs: string[] }} Compiled the compiled text, and its source files relative to the root
 */

/**
 * Compiles a TypeScript, CSS or HTML entry point to a single text without comments.
 * @param {string} root root directory of the platform's sources
 * @param {string} entry a .ts, .css or .html file, relative to `root`
 * @returns {Compiled}
 */
function compileRuntimeSource(root, entry) {
  const path = join(root, entry);
  const contents = readFileSync(path, "utf8");
  if (entry.endsWith(".html")) return { text: minifyHtml(contents), inputs: [entry] };
  const isStyle = entry.endsWith(".css");
  const { outputFiles, metafile } = compileSources({
    // Pass the source on stdin. Given a path, esbuild would wrap an entry point without exports as CommonJS, which is
    // this package's module type.
    stdin: { contents, resolveDir: dirname(path), sourcefile: basename(path), loader: isStyle ? "css" : "ts" },
    absWorkingDir: root,
    format: "esm",
    // Prefer a dependency's ES module build, because esbuild cannot drop unused code from CommonJS.
    mainFields: ["module", "main"],
    charset: "utf8",
    minifyWhitespace: true,
    legalComments: "eof",
    preserveSymlinks: true,
    tsconfigRaw: {},
    define: { BUNDLE_VERSION: JSON.stringify(VERSION_PLACEHOLDER) },
  });
  const text = `/* Generated from ${dirname(entry)}. Do not edit. */\n${indent(outputFiles[0].text, isStyle ? "css" : "js")}`;
  const version = createHash("sha256").update(text).digest("hex").slice(0, 12);
  return { text: text.replaceAll(VERSION_PLACEHOLDER, version), inputs: Object.keys(metafile.inputs) };
}

/**
 * Reformats minified code with one statement per line, so that stack traces and plan diffs are readable. Without
 * minifying first, esbuild would keep the source's line breaks and some of its comments.
 * @param {string} minified
 * @param {"js" | "css"} loader
 * @returns {string}
 */
function indent(minified, loader) {
  const { code } = require("esbuild").transformSync(minified, { loader, charset: "utf8", legalComments: "eof" });
  return code.replaceAll("/* @__PURE__ */ ", "");
}

/**
 * Removes comments and the whitespace between tags. Not suitable for a page with `pre` or an inline script.
 * @param {string} html
 * @returns {string}
 */
function minifyHtml(html) {
  const collapsed = html.replace(/<!--.*?-->/gs, "").replace(/\s+/g, " ");
  return `${collapsed.replaceAll("> <", "><").trim()}\n`;
}

module.exports = { compileRuntimeSource };
