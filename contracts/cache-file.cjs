"use strict";
// Writes the caches of the bundlers. They run before any TypeScript can be loaded, so they cannot use atomic-file.ts.
const { randomUUID } = require("node:crypto");
const { existsSync, mkdirSync, renameSync, rmSync, writeFileSync } = require("node:fs");
const { dirname } = require("node:path");

/**
 * Writes a file atomically, so that a concurrent process never reads half of it. A failure is not an error, because
 * the next run regenerates the content.
 * @param {string} path
 * @param {string | Uint8Array} content
 * @returns {boolean} whether the file was written
 */
function writeCacheFile(path, content) {
  const temporary = `${path}.${randomUUID()}.tmp`;
  try {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(temporary, content);
    renameSync(temporary, path);
    return true;
  } catch {
    if (existsSync(temporary)) rmSync(temporary);
    return false;
  }
}

module.exports = { writeCacheFile };
