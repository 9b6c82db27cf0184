"use strict";
// Finds the main.ts that scripts/synth.cjs runs.
const { existsSync, readFileSync } = require("node:fs");
const { join, resolve } = require("node:path");

/**
 * Returns the path of the working directory's main.ts, or else of the platform's. Without a cdktf.json, a main.ts that
 * does not name the platform is some other program, and must not be run.
 * @param {string} root the platform's source folder
 * @returns {string}
 */
function findProjectMain(root) {
  const own = resolve("main.ts");
  const isApp =
    existsSync(own) && (existsSync("cdktf.json") || readFileSync(own, "utf8").includes("tv-goldviewfx-platform"));
  return isApp ? own : join(root, "main.ts");
}

module.exports = { findProjectMain };
