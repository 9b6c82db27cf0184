"use strict";
/**
 * Preloaded into each Node process of a recorded test set. Appends the path of every Markdown file that the process
 * reads to the file in GVFX_PAGE_READS, so that the set's result can name the pages that it depends on.
 */
const fs = require("node:fs");
const { syncBuiltinESMExports } = require("node:module");
const { resolve } = require("node:path");

const log = process.env.GVFX_PAGE_READS;

/** @param {Function} read @returns {Function} */
const logPages = (read) =>
  function (file, ...rest) {
    if (typeof file === "string" && file.endsWith(".md")) fs.appendFileSync(log, `${resolve(file)}\n`);
    return read.call(this, file, ...rest);
  };

if (log) {
  fs.readFileSync = logPages(fs.readFileSync);
  fs.promises.readFile = logPages(fs.promises.readFile);
  syncBuiltinESMExports();
}
