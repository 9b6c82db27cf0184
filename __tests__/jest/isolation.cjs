"use strict";
const {
  chmodSync,
  copyFileSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} = require("node:fs");
const { tmpdir } = require("node:os");
const { join } = require("node:path");
const { assertNoRefusals } = require("./refusals.cjs");
const { createTemporaryFolder } = require("./temporary-folder.cjs");

/** Returns the host names in the example environments, and the /24 range of each tailnet address. */
function listExampleHosts() {
  const text = ["example.ts", "production.ts"]
    .map((file) => readFileSync(join(__dirname, "../../environments", file), "utf8"))
    .join();
  const ranges = text.match(/\b100\.\d+\.\d+\./g).map((network) => `${network}0/24`);
  return [...new Set([...ranges, ...text.match(/[\w.-]*(\.ts\.net|example\.com)/g)])];
}

function guardNetwork(folder, forbidden) {
  // The guard is copied, because a program that runs as another user may be unable to read the checkout.
  const guard = join(folder, "network-guard.cjs");
  copyFileSync(join(__dirname, "network-guard.cjs"), guard);
  writeFileSync(join(folder, "forbidden.json"), JSON.stringify(forbidden));
  const logs = join(folder, "refused");
  mkdirSync(logs);
  chmodSync(logs, 0o777);
  require(guard);
  // A run that a test has started would inherit the name of that test's log.
  delete process.env.JEST_WORKER_ID;
  process.env.GVFX_TEST_FOLDER = folder;
  process.env.NODE_OPTIONS = `${process.env.NODE_OPTIONS ?? ""} --require ${JSON.stringify(guard)}`;
  // Reports attempts outside any test, such as in a global setup, before the logs are removed.
  process.prependOnceListener("exit", () => {
    try {
      for (const worker of readdirSync(logs)) assertNoRefusals(worker);
    } catch (error) {
      console.error(error.message);
      process.exitCode = 1;
    }
  });
}

function redirectTemporaryFiles(folder) {
  // tsx keeps its cache in the temporary folder, and compiling everything again would slow every run.
  const cache = `tsx-${process.geteuid()}`;
  mkdirSync(join(tmpdir(), cache), { recursive: true });
  symlinkSync(join(tmpdir(), cache), join(folder, cache));
  process.env.TMPDIR = folder;
}

/**
 * Gives this Jest run its own temporary folder, and keeps it from reaching the example's hosts. A configuration calls
 * it, so that the global setup, the workers and their child processes all inherit both.
 * @param {string[]} alsoForbidden more host names, and IPv4 ranges in CIDR notation
 */
exports.isolateRun = (alsoForbidden = []) => {
  const folder = createTemporaryFolder();
  // Like /tmp, because some tests run programs as another user.
  chmodSync(folder, 0o1777);
  guardNetwork(folder, [...listExampleHosts(), ...alsoForbidden]);
  // A lab that outlives its run may have its checkout and state in the temporary folder.
  if (!process.env.GVFX_E2E_KEEP && !process.env.GVFX_E2E_REUSE) redirectTemporaryFiles(folder);
  // Without these, Terraform and Chromium write to the home folder.
  Object.assign(process.env, { CHECKPOINT_DISABLE: "1", CHROME_CONFIG_HOME: folder });
};
