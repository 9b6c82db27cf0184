require("./isolation.cjs").isolateRun();

/** Matches the packages that are published only as ES modules, which Jest must convert to CommonJS. */
const ES_MODULE_PACKAGES = `(${[
  "@exodus/bytes",
  "age-encryption",
  "is-network-error",
  "modern-tar",
  "p-limit",
  "p-map",
  "p-retry",
  "parse-ms",
  "pretty-bytes",
  "pretty-ms",
  "strip-json-comments",
  "yocto-queue",
].join("|")})/`;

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
    [`\\.ts$|/node_modules/${ES_MODULE_PACKAGES}.+\\.js$`]: [
      "@swc/jest",
      {
        jsc: { parser: { syntax: "typescript" }, target: "es2022" },
        module: { type: "commonjs" },
        sourceMaps: "inline",
      },
    ],
  },
  transformIgnorePatterns: [`/node_modules/(?!${ES_MODULE_PACKAGES})`],
  moduleNameMapper: { "/stack-trace$": "<rootDir>/__tests__/support/no-stack-trace.cjs" },
  // Jest's default of five seconds is too short: a correct test can take that long on a slow, busy machine.
  testTimeout: 120_000,
  maxWorkers: 2,
};
