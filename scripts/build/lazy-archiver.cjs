"use strict";
// Replaces `archiver` in bundles. cdktf imports it on load, with some 200 modules, and calls it only to zip an asset.
const { createRequire } = require("node:module");

/** @param {unknown[]} args */
module.exports = (...args) => {
  const cdktf = createRequire(__filename).resolve("cdktf");
  return createRequire(cdktf)("archiver")(...args);
};
