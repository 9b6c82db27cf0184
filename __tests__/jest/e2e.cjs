/**
 * End-to-end tests, run serially: the whole lab, and the real Terraform providers against doubles of the cloud APIs.
 */
/** @type {import("jest").Config} */
module.exports = {
  ...require("./programs.cjs"),
  // Each excluded test needs a separate lab, and has its own npm script.
  testMatch: [
    "**/*.e2e.test.ts",
    "!**/{lifecycle,existing-machines,data-loss,app-nodes-lost,total-loss,real-convex,app-work,exchange,positions,changes,extend,earlier-release}.e2e.test.ts",
  ],
  // All tests share one lab, which is created before the first test and destroyed after the last.
  globalSetup: "<rootDir>/__tests__/e2e/support/lab-setup.ts",
  globalTeardown: "<rootDir>/__tests__/e2e/support/lab-teardown.ts",
  testSequencer: "<rootDir>/__tests__/e2e/support/test-sequencer.cjs",
  reporters: ["default", "<rootDir>/__tests__/e2e/support/failure-reporter.cjs"],
  // Deploying a stack waits for real infrastructure. A single step may take up to five minutes.
  testTimeout: 300_000,
  // The tests share one Docker engine and its memory.
  maxWorkers: 1,
};
