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
      process.stderr.write(`${path} goes on after ${LIMIT_MINUTES} minutes: the run is ended.\n`);
      process.exit(1);
    };
    this.timers.set(path, setTimeout(end, LIMIT_MINUTES * 60_000));
  }
  onTestFileResult({ path }) {
    clearTimeout(this.timers.get(path));
  }
};
