"use strict";
const LIMIT_MINUTES = 10;

/**
 * Jest reporter that ends the run and names the file when a test file hangs. jest-light-runner does not support
 * testTimeout.
 */
module.exports = class {
  timers = new Map();

  onTestFileStart({ path }) {
    const end = () => {
      process.stderr.write(`${path} is still running after ${LIMIT_MINUTES} minutes, so the test run was aborted.\n`);
      process.exit(1);
    };
    this.timers.set(path, setTimeout(end, LIMIT_MINUTES * 60_000));
  }
  onTestFileResult({ path }) {
    clearTimeout(this.timers.get(path));
  }
};
