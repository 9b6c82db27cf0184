require("./isolation.cjs").isolateRun();

/**
 * Tests that run real programs (Terraform with its providers, Nomad, Consul, HAProxy, a browser), if they are
 * installed.
 */
/** @type {import("jest").Config} */
module.exports = {
  rootDir: "../..",
  roots: ["<rootDir>/__tests__"],
  testMatch: ["**/*.programs.test.ts"],
  setupFilesAfterEnv: ["<rootDir>/__tests__/jest/after-each.cjs"],
  transform: {
    "\\.ts$|/age-encryption/.+\\.js$": [
      "@swc/jest",
      {
        jsc: { parser: { syntax: "typescript" }, target: "es2022" },
        module: { type: "commonjs" },
        sourceMaps: "inline",
      },
    ],
  },
  // age-encryption is published only as ES modules.
  transformIgnorePatterns: ["/node_modules/(?!age-encryption/)"],
  moduleNameMapper: { "/stack-trace$": "<rootDir>/__tests__/support/no-stack-trace.cjs" },
  // Jest's default of five seconds is too short: a correct test can take that long on a slow, busy machine.
  testTimeout: 120_000,
  maxWorkers: 2,
};
