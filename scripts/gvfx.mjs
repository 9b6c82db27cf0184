#!/usr/bin/env node
// Launcher of the gvfx CLI. `npm run gvfx -- --help` lists its commands.
import { createRequire } from "node:module";

// Use `require`: with `import`, Node would first parse bundle.cjs to find its export names.
createRequire(import.meta.url)("./bundle.cjs").run("scripts/gvfx.ts");
