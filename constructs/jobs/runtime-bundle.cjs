"use strict";
// Builds and caches the esbuild bundles of the programs in runtime/. This file is CommonJS, so that plain Node scripts
// can use it too.
const { createHash } = require("node:crypto");
const { readdirSync, readFileSync } = require("node:fs");
const { dirname, extname, join, relative } = require("node:path");
const { writeCacheFile } = require("../../contracts/cache-file.cjs");
const { compileRuntimeSource } = require("./runtime-compile.cjs");

/** Each bundle's entry point and output file, relative to runtime/. */
const BUNDLES = {
  "worker-lease": { entry: "worker-lease/start.ts", output: "worker-lease.mjs" },
  "app-preload": { entry: "app-preload/main.ts", output: "app-preload.mjs" },
  "browser-preload": { entry: "browser-preload/main.ts", output: "browser-preload.mjs" },
  "job-runner": { entry: "job-runner/main.ts", output: "job-runner.mjs" },
  backup: { entry: "backup/main.ts", output: "backup.mjs" },
  rehearsal: { entry: "backup/rehearsal-main.ts", output: "rehearsal.mjs" },
  guardian: { entry: "guardian/main.ts", output: "guardian.mjs" },
  dashboard: { entry: "dashboard/main.ts", output: "dashboard.mjs" },
  "dashboard-style": { entry: "dashboard/style.css", output: "dashboard.css" },
  "dashboard-page": { entry: "dashboard/index.html", output: "dashboard.html" },
};

/** @typedef {keyof typeof BUNDLES} BundleName */

/**
 * Returns an up-to-date bundle of a runtime program. esbuild runs only if the cached bundle is missing, stale or
 * edited.
 * @param {string} root root directory of the platform's sources
 * @param {BundleName} name
 * @returns {{ text: string, file?: string }} `file` is omitted if the sources are read-only
 */
function loadBundle(root, name) {
  const entry = `runtime/${BUNDLES[name].entry}`;
  const file = join(root, "runtime", BUNDLES[name].output);
  const recordFile = join(root, "dist", "runtime", `${name}.json`);
  const sources = hashSources(join(root, dirname(entry)), extname(entry));
  // Hash the sources and the bundle together. The cached checksum then never matches a bundle that a concurrent process
  // built from other sources.
  const checksum = (/** @type {string | Buffer} */ text, /** @type {string[]} */ dependencies) => {
    const hash = createHash("sha256").update(sources).update(text);
    for (const path of dependencies) hash.update(readFileSync(join(root, path)));
    return hash.digest("hex");
  };
  try {
    const record = JSON.parse(readFileSync(recordFile, "utf8"));
    const saved = readFileSync(file);
    if (record.checksum === checksum(saved, record.dependencies)) return { text: saved.toString(), file };
  } catch {
    // A missing or damaged file is a cache miss.
  }
  const { text, dependencies } = build(root, entry);
  if (!writeCacheFile(file, text)) return { text };
  writeCacheFile(recordFile, JSON.stringify({ dependencies, checksum: checksum(text, dependencies) }));
  return { text, file };
}

/**
 * Returns the path of an up-to-date bundle file, for callers that run or copy it.
 * @param {string} root
 * @param {BundleName} name
 */
function bundleFile(root, name) {
  const { file } = loadBundle(root, name);
  if (file) return file;
  throw new Error(
    `cannot write runtime/${BUNDLES[name].output}\nThe bundle is missing or stale.\nFix: make ${join(root, "runtime")} writable`,
  );
}

/**
 * Returns the SHA-256 of the names and contents of a folder's source files.
 * @param {string} folder
 * @param {string} extension only files with this extension are hashed
 */
function hashSources(folder, extension) {
  const hash = createHash("sha256");
  for (const name of readdirSync(folder).sort())
    if (name.endsWith(extension)) hash.update(`${name}\0${readFileSync(`${folder}/${name}`, "utf8")}\0`);
  return hash.digest("hex");
}

/**
 * Compiles a bundle, and lists the files whose change makes it stale.
 * @param {string} root
 * @param {string} entry relative to `root`
 * @returns {{ text: string, dependencies: string[] }} `dependencies` omits the sources in the entry point's folder,
 * which `hashSources` covers
 */
function build(root, entry) {
  const { text, inputs } = compileRuntimeSource(root, entry);
  return {
    text,
    dependencies: [
      ...inputs.filter((path) => dirname(path) !== dirname(entry) || extname(path) !== extname(entry)),
      relative(root, require.resolve("esbuild/package.json")),
      "constructs/jobs/runtime-bundle.cjs",
      "constructs/jobs/runtime-compile.cjs",
      "environments/compile.cjs",
    ],
  };
}

module.exports = { BUNDLES, bundleFile, loadBundle };
