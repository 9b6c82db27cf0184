"use strict";
const { basename } = require("node:path");
const { default: Sequencer } = require("@jest/test-sequencer");

/** These run last: the first destroys the lab, and the second creates its own machines. */
const LAST = ["teardown.e2e.test.ts", "first-deploy.e2e.test.ts"];

/** Sorts test files by name, ignoring earlier failures, with the files in LAST at the end. */
module.exports = class TestSequencer extends Sequencer {
  sort(tests) {
    const last = ({ path }) => LAST.indexOf(basename(path));
    return [...tests].sort((a, b) => last(a) - last(b) || (a.path < b.path ? -1 : 1));
  }
};
