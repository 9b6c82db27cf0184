/**
 * Synthesizes the stacks in a child process. Synthesis blocks the event loop for many seconds, which would keep this
 * process from renewing its locks.
 */
import { join } from "node:path";
import { getGvfxEnvValue } from "../../../environments/load";
import { outputFolder } from "../../../environments/output";
import { SOURCE_ROOT } from "../../../environments/source-root";
import { allowInDryRun } from "../../command/write-guard";
import { run, RunFailed } from "../run";

/**
 * Synthesizes the stacks in a child process, which reloads the sources and the environment file from disk.
 * @param name an environment that this process has loaded
 * @throws Error with the synth's own message, for example when a guardrail is violated
 */
export async function synthesizeInChildProcess(name: string): Promise<void> {
  try {
    await allowInDryRun("cache", () =>
      run(process.execPath, [join(SOURCE_ROOT, "scripts", "synth.cjs")], {
        env: { GVFX_ENV: getGvfxEnvValue(name), CDKTF_OUTDIR: outputFolder(name) },
      }),
    );
  } catch (error) {
    const message = error instanceof RunFailed && error.transcript.trim();
    throw message ? new Error(message, { cause: error }) : error;
  }
}
