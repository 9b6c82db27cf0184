"use strict";
// Loads the public modules for the JavaScript in lib/. All come from one cached bundle of the sources, so that a
// project has one instance of each module, whichever paths it imports.
const { dirname } = require("node:path");
const { freshBundle } = require("./bundle.cjs");

/** Packages that the project's own code uses too, and of which there must be one instance. */
const SHARED_PACKAGES = ["cdktf", "constructs", "@cdktf/*"];

const { file, text } = freshBundle("lib/modules.js", SHARED_PACKAGES);
const bundle = { exports: {} };
// Neither `require(file)`, which fails in a read-only installation, nor node:vm, which leaves Jest's sandbox.
new Function("require", "module", "__filename", "__dirname", `${text}\n//# sourceURL=${encodeURI(file)}`)(
  require,
  bundle,
  file,
  dirname(file),
);

/** For each public module, such as "environments/load", a function that returns its exports. */
module.exports = bundle.exports;
