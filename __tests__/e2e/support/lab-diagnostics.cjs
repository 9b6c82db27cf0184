"use strict";
const { spawnSync } = require("node:child_process");

/** Number of log lines to print: enough to show what preceded a failure. */
const LINES = "60";

/** Prints the lab's state, and the logs of everything unhealthy in it. */
exports.printDiagnostics = (title) => {
  const gvfx = (...args) =>
    spawnSync(process.execPath, ["scripts/gvfx.mjs", "lab", ...args], {
      encoding: "utf8",
      timeout: 60_000,
      env: { ...process.env, GVFX_ENV: process.env.GVFX_E2E_LAB ?? "lab", CI: "true" },
    });
  const status = gvfx("status").stdout ?? "";
  process.stderr.write(`\n== ${title}\n${status}\n`);
  for (const name of new Set([...status.matchAll(/npm run gvfx -- lab logs (\S+)/g)].map(([, name]) => name)))
    process.stderr.write(`\n== ${name}\n${gvfx("logs", name, "--tail", LINES).stdout}\n`);
};
