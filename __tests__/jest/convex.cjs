/** Checks and benchmarks of a real Convex binary, without a lab: lab/README.md#check-a-convex-binary. */
/** @type {import("jest").Config} */
module.exports = {
  ...require("./programs.cjs"),
  testMatch: ["**/convex-binary/*.check.ts"],
  globalSetup: "<rootDir>/__tests__/convex-binary/support/inputs.ts",
  maxWorkers: 1,
  verbose: true,
};
