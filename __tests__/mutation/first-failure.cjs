const { TestEnvironment } = require("jest-environment-node");

const ignored = new RegExp(process.env.GVFX_IGNORED_FAILURES ?? "(?!)");

/** A Jest environment that skips the rest of a file after a failure. Jest's --bail skips only other files. */
module.exports = class extends TestEnvironment {
  hasFailed = false;

  /** @param {import("jest-circus").Event} event */
  handleTestEvent(event) {
    if (event.name === "test_fn_failure") this.hasFailed ||= !ignored.test(`${event.test.name}\n${event.error}`);
    if (event.name === "test_start" && this.hasFailed) event.test.mode = "skip";
  }
};
