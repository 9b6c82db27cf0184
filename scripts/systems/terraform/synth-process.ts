/** Synthesizes in a child process, so that this one keeps renewing its locks: a synth does not yield for many seconds. */
import { join } from "node:path";
import { selectorOf } from "../../../environments/load";
import { outputFolder } from "../../../environments/output";
import { SOURCES } from "../../../environments/place";
import { run, RunFailed } from "../run";

/**
 * Reads the checkout and the environment's file as they are now.
 * @param name of an environment that this process has loaded
 * @throws Error with the synth's own message, for example when a guardrail is broken
 */
export async function synthesizeInChild(name: string): Promise<void> {
  try {
    await run(process.execPath, [join(SOURCES, "scripts", "synth.cjs")], {
      env: { GVFX_ENV: selectorOf(name), CDKTF_OUTDIR: outputFolder(name) },
    });
  } catch (error) {
    const message = error instanceof RunFailed && error.transcript.trim();
    throw message ? new Error(message, { cause: error }) : error;
  }
}
