"use strict";
/** Reports the attempts that network-guard.cjs has logged. */
const { existsSync, readFileSync, rmSync } = require("node:fs");
const { join } = require("node:path");

/** Consumes the log of a Jest worker and its child processes. @throws Error if it has an entry */
exports.assertNoRefusals = (worker = process.env.JEST_WORKER_ID) => {
  const log = join(process.env.GVFX_TEST_FOLDER, "refused", worker);
  if (!existsSync(log)) return;
  const attempts = readFileSync(log, "utf8");
  rmSync(log);
  throw new Error(
    "A test tried to reach a forbidden host, which may be someone's machine. Nothing was sent.\n" +
      `Fix: use a double, or a loopback address\n${attempts}`,
  );
};
