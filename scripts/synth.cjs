"use strict";
// The "app" command in cdktf.json. Runs the project's main.ts, which synthesizes to CDKTF_OUTDIR (cdktf.out). It is
// CommonJS, which Node starts faster. Stack traces are disabled because cdktf captures one for every token, which costs
// a tenth of the synth time, and has no option to turn that off.
if (!process.env.GVFX_STACK_TRACES) Error.captureStackTrace = () => undefined;

const { dirname, relative } = require("node:path");

const root = dirname(__dirname);
require("./bundle.cjs").run(relative(root, require("./systems/terraform/project-main.cjs").findProjectMain(root)));
