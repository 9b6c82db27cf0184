"use strict";
// Bundles runtime/<program>/ into runtime/<program>.mjs on demand. CommonJS, so that plain Node scripts can use it too.
const { createHash, randomUUID } = require("node:crypto");
const { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } = require("node:fs");
const { dirname, join, relative } = require("node:path");
const { compiled } = require("../../environments/compile.cjs");

/** `version` is the global through which a program reads the hash of its modules. */
const BUNDLES = {
  "worker-lease": { entry: "start.mjs", version: "WORKER_LEASE_VERSION" },
  backup: { entry: "main.mjs", version: "BACKUP_VERSION" },
};

/** @typedef {keyof typeof BUNDLES} BundleName */

/**
 * Returns the bundle of the current sources. esbuild starts only if the saved bundle is missing, stale or edited.
 * @param {string} root of the platform's sources
 * @param {BundleName} name
 * @returns {{ text: string, file?: string }} no `file` if the sources are read-only
 */
function loadBundle(root, name) {
  const file = join(root, "runtime", `${name}.mjs`);
  const recordFile = join(root, "dist", "runtime", `${name}.json`);
  const sources = hashModules(join(root, "runtime", name));
  // Covers inputs and output together, so a record never validates the bundle of a concurrent run on other sources.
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
  const { text, dependencies } = build(root, name, sources);
  if (!tryWrite(file, text)) return { text };
  tryWrite(recordFile, JSON.stringify({ dependencies, checksum: checksum(text, dependencies) }));
  return { text, file };
}

/**
 * Returns the path of the current bundle, for callers that run or copy it.
 * @param {string} root
 * @param {BundleName} name
 */
function bundleFile(root, name) {
  const { file } = loadBundle(root, name);
  if (file) return file;
  throw new Error(
    `cannot write runtime/${name}.mjs\nThe bundle is missing or stale.\nFix: make ${join(root, "runtime")} writable`,
  );
}

/** @param {string} folder */
function hashModules(folder) {
  const hash = createHash("sha256");
  for (const name of readdirSync(folder).sort())
    if (name.endsWith(".mjs")) hash.update(`${name}\0${readFileSync(`${folder}/${name}`, "utf8")}\0`);
  return hash.digest("hex");
}

/**
 * @param {string} root
 * @param {BundleName} name
 * @param {string} sources hash of the program's modules
 * @returns {{ text: string, dependencies: string[] }} `dependencies`: the other files that determine the text
 */
function build(root, name, sources) {
  const { entry, version } = BUNDLES[name];
  const folder = `runtime/${name}`;
  const { outputFiles, metafile } = compiled({
    entryPoints: [join(root, folder, entry)],
    absWorkingDir: root,
    format: "esm",
    charset: "utf8",
    legalComments: "eof",
    // A different text restarts the job, so it must not depend on where or how the platform is installed.
    preserveSymlinks: true,
    tsconfigRaw: {},
    define: { [version]: JSON.stringify(sources.slice(0, 12)) },
    banner: { js: `// Generated from ${folder}. Do not edit.` },
  });
  return {
    // esbuild names each module in a comment, and an installed package has its libraries beside it.
    text: outputFiles[0].text.replace(/^\/\/ (\.\.\/)+(node_modules\/)?/gm, "// node_modules/"),
    dependencies: [
      ...Object.keys(metafile.inputs).filter((path) => dirname(path) !== folder || !path.endsWith(".mjs")),
      relative(root, require.resolve("esbuild/package.json")),
      "constructs/jobs/runtime-bundle.cjs",
      "environments/compile.cjs",
    ],
  };
}

/**
 * Writes atomically, so that a concurrent run never reads half a file.
 * @param {string} path
 * @param {string} text
 */
function tryWrite(path, text) {
  const temporary = `${path}.${randomUUID()}.tmp`;
  try {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(temporary, text);
    renameSync(temporary, path);
    return true;
  } catch {
    if (existsSync(temporary)) rmSync(temporary);
    return false;
  }
}

module.exports = { BUNDLES, bundleFile, loadBundle };
