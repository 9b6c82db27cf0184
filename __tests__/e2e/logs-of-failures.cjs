"use strict";
const { printTroubles } = require("./troubles.cjs");

/** Jest reporter that prints the lab's state and logs after a test file with failures. */
module.exports = class LogsOfFailures {
  onTestResult(_test, { numFailingTests, testFilePath }) {
    if (numFailingTests > 0 && !/cloud\.e2e/.test(testFilePath))
      printTroubles(`the lab after the failures of ${testFilePath}`);
  }
};
