const config = require("../../jest.config.js");
const { slow } = require("../../.ci/test-sets.cjs").commit;

/** `npm test`: the tests that need only Node, without the set `slow`. */
/** @type {import("jest").Config} */
module.exports = {
  ...config,
  rootDir: "../..",
  testMatch: [...config.testMatch, ...slow.only.map((prefix) => `!**/__tests__/${prefix}**`)],
};
