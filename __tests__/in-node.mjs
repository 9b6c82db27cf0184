// Runs once in each process of the quick tests. A process runs several test files in turn.
import { createRequire } from "node:module";
import { Socket } from "node:net";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { register as readRequires } from "tsx/cjs/api";
import { register as readImports } from "tsx/esm/api";

const TESTS = dirname(fileURLToPath(import.meta.url));
const require = createRequire(import.meta.url);

// The quick tests must also run on macOS, so these programs shadow the tools that it lacks.
process.env.PATH = `${TESTS}/portable/bin:${process.env.PATH}`;

// The example environments name tailnet addresses, which may be someone's machines. No test may connect to them.
const { connect } = Socket.prototype;
Socket.prototype.connect = function (...args) {
  const [options, host = options?.host] = args.flat().filter((arg) => arg && typeof arg !== "function");
  if (String(host).startsWith("100.")) throw new Error(`a test tried to connect to ${host}. Fix: use a double`);
  return connect.apply(this, args);
};

readRequires();
readImports();
process.once("disconnect", () => process.exit());

// Modules under test stay loaded. The tests' own modules are reloaded for each file, so no file sees another's state.
const { cache, extensions } = require;
const read = extensions[".ts"];
extensions[".ts"] = (module, path) => {
  if (path.endsWith(".test.ts")) {
    for (const loaded of Object.keys(cache)) if (loaded !== path && loaded.startsWith(TESTS)) delete cache[loaded];
  }
  return read(module, path);
};

// This module reads the working folder on load, so it must load before a test changes folder.
require("../environments/source-root");

// cdktf records a stack trace for every token and resolves it through source maps. That takes a tenth of the tests'
// time, and no test reads it.
require("cdktf/lib/tokens/private/stack-trace").captureStackTrace = () => [];
