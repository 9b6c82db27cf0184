"use strict";
const { printDiagnostics } = require("./lab-diagnostics.cjs");

/** Jest reporter that prints the lab's state and logs after a test file with failures. */
module.exports = class LogsOfFailures {
  onTestResult(_test, { numFailingTests, testFilePath }) {
    if (numFailingTests > 0 && !/cloud\.e2e/.test(testFilePath))
      printDiagnostics(`the lab after the failures of ${testFilePath}`);
  }
};
