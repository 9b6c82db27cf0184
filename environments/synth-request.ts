/** Passes gvfx's request for a synth to the project's app, which runs as another process. */

export interface SynthRequest {
  /** Name of the environment. */
  readonly name?: string;
  /** The folder for the stacks. The requester checks them, and prepares their working directories. */
  readonly outdir: string;
  /** The image lock that replaces the environment's, such as a release's candidate. */
  readonly lockFile?: string;
}

export const SYNTH_REQUEST_VARIABLE = "GVFX_SYNTH_REQUEST";

/** Written beside the stacks once their text is checked, to spare the requester that. Holds the number of guardrails. */
export const CHECKED_FILE = "guardrails-passed";

/** Returns the request that this process was started for, or undefined if gvfx did not start it. */
export function findSynthRequest(): SynthRequest | undefined {
  // oxlint-disable-next-line no-restricted-properties -- the operator's main.ts cannot be relied on to pass it on
  const text = process.env[SYNTH_REQUEST_VARIABLE];
  return text ? (JSON.parse(text) as SynthRequest) : undefined;
}
