"use strict";
// The "app" command in cdktf.json. Synthesizes all stacks to CDKTF_OUTDIR (cdktf.out). It is CommonJS, which Node
// starts faster. Stack traces are disabled because cdktf captures one for every token, which costs a tenth of the synth
// time, and has no option to turn that off.
if (!process.env.GVFX_STACK_TRACES) Error.captureStackTrace = () => undefined;

require("./bundle.cjs").run("main.ts");
