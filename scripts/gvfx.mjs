#!/usr/bin/env node
// Launcher of the gvfx CLI. `npm run gvfx -- --help` lists its commands.
import { createRequire } from "node:module";
import { parseEmergencyCommand } from "./trading/emergency/arguments.mjs";
import { runWithFallbacks } from "./trading/emergency/fallbacks.mjs";

const emergency = parseEmergencyCommand(process.argv.slice(2), process.env);
if (emergency) process.exitCode = runWithFallbacks(emergency, process.env);
// Use `require`: with `import`, Node would first parse bundle.cjs to find its export names.
else createRequire(import.meta.url)("./bundle.cjs").run("scripts/gvfx.ts");
