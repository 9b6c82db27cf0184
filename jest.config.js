const { availableParallelism } = require("node:os");
const { isolateRun } = require("./__tests__/jest/isolation.cjs");

// These tests have no lab, so every tailnet address is forbidden.
isolateRun(["100.64.0.0/10"]);

// The workers inherit this. A larger young generation saves garbage collections during syntheses.
process.env.NODE_OPTIONS = `--max-semi-space-size=64 ${process.env.NODE_OPTIONS ?? ""}`;

/**
 * The tests that need only Node. `npm test` runs the quick ones. For tests that start programs, use
 * `npm run test:programs`; for the lab, `npm run test:e2e`.
 */
/** @type {import("jest").Config} */
module.exports = {
  roots: ["<rootDir>/__tests__"],
  testMatch: ["**/*.test.ts"],
  testPathIgnorePatterns: ["/node_modules/", "\\.(programs|e2e)\\.test\\.ts$"],
  // Test files share a few processes and their loaded modules. A separate sandbox for each file took half of the run
  // time.
  runner: ["jest-light-runner", { runtime: "child_process" }],
  setupFiles: ["<rootDir>/__tests__/support/in-node.mjs"],
  // The time limit applies only in CI. A developer may deliberately request a very long run, such as 100,000
  // iterations.
  reporters: ["default", ...(process.env.CI ? ["<rootDir>/__tests__/support/time-limit.cjs"] : [])],
  // One extra worker fills the time that tests spend waiting. Each worker loads the modules again.
  maxWorkers: availableParallelism() + 1,
};
