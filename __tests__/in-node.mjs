// Once in each process of the quick tests, which takes one file after the other.
import { createRequire } from "node:module";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { register as readRequires } from "tsx/cjs/api";
import { register as readImports } from "tsx/esm/api";

const TESTS = dirname(fileURLToPath(import.meta.url));
const require = createRequire(import.meta.url);

// The quick tests must also run on macOS: these stand before the tools that it lacks.
process.env.PATH = `${TESTS}/portable/bin:${process.env.PATH}`;

readRequires();
readImports();
process.once("disconnect", () => process.exit());

// What is tested stays loaded. The tests' own modules are anew for each file, so none meets what another left in them.
const { cache, extensions } = require;
const read = extensions[".ts"];
extensions[".ts"] = (module, path) => {
  if (path.endsWith(".test.ts")) {
    for (const loaded of Object.keys(cache)) if (loaded !== path && loaded.startsWith(TESTS)) delete cache[loaded];
  }
  return read(module, path);
};

// Looks where the process began: before a test goes elsewhere.
require("../environments/place");

// Every token of cdktf keeps where it was made, looked up in the source maps: a tenth of the tests' time, and no test reads it.
require("cdktf/lib/tokens/private/stack-trace").captureStackTrace = () => [];
