/** The lifecycle test. It deploys a lab of its own, because it starts before the cutover and destroys the data node. */
/** @type {import("jest").Config} */
module.exports = {
  ...require("./e2e.cjs"),
  testMatch: ["**/lifecycle.e2e.test.ts"],
  globalSetup: "<rootDir>/__tests__/e2e/support/lifecycle-setup.ts",
  verbose: true,
};
