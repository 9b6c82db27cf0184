/** Lines that enclose the probe's output. */

/** Marks the start of the script's output. */
export const PROBE_BEGIN_MARKER = "@gvfx-probe";

/** Marks the end of the script's output. */
export const PROBE_END_MARKER = "@gvfx-probe-end";
