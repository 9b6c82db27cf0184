"use strict";
// The "app" command in cdktf.json. Synthesizes all stacks to CDKTF_OUTDIR (cdktf.out). It is CommonJS, which Node
// starts faster.

// cdktf has no option against capturing a stack trace for every token, which costs a tenth of the synth time.
if (!process.env.GVFX_STACK_TRACES) Error.captureStackTrace = () => undefined;

require("./bundle.cjs").run("main.ts");
