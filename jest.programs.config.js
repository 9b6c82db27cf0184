/** Tests that drive real programs (Terraform with its providers, Nomad, Consul, HAProxy, a browser), where a machine has them. */
/** @type {import("jest").Config} */
module.exports = {
  roots: ["<rootDir>/__tests__"],
  testMatch: ["**/*.programs.test.ts"],
  transform: {
    "\\.ts$|/runtime/.+\\.mjs$|/age-encryption/.+\\.js$": [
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
  moduleNameMapper: { "/stack-trace$": "<rootDir>/__tests__/no-stack-trace.cjs" },
  // Five seconds, jest's own, is how long a slow machine with other work may take for a test that does nothing wrong.
  testTimeout: 120_000,
  maxWorkers: 2,
};
