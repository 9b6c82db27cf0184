"use strict";
/**
 * Disables the stack trace that cdktf records for every token. Jest translates each frame, which takes a quarter of the
 * tests' time, and no test reads it.
 */
exports.captureStackTrace = () => [];
