"use strict";
// The "app" command in cdktf.json. Synthesizes all stacks to CDKTF_OUTDIR (cdktf.out). It is CommonJS, which Node
// starts faster.
require("./bundle.cjs").run("main.ts");
