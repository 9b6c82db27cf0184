"use strict";
/** Fails the test that tried to reach a forbidden host. It is loaded once for each test file. */
const { assertNoRefusals } = require("./refusals.cjs");

afterEach(() => assertNoRefusals());
afterAll(() => assertNoRefusals());
