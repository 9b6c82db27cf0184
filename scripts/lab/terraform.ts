/** Lists and synthesizes the lab's Terraform stacks. */
import { join } from "node:path";
import { STACK_IDS } from "../../contracts/stacks";
import { loadEnvironment, getGvfxEnvValue } from "../../environments/load";
import { outputFolder } from "../../environments/output";
import { run } from "../systems/run";

export const LAB_SYNTH_OUTPUT_FOLDER = outputFolder("lab");
/** The lab's stacks in dependency order. */
export const LAB_STACKS = ["lab", ...STACK_IDS] as const;

const LOG_FOLDER = ".gvfx/lab/logs";

/**
 * Synthesizes the lab stack and the four platform stacks, with the lock file's current image digests.
 * @param environment value for GVFX_ENV. Defaults to the lab environment that this process loaded
 */
export async function synthesizeLab(environment = getGvfxEnvValue("lab")): Promise<void> {
  await run(process.execPath, ["scripts/synth.cjs"], {
    env: { GVFX_ENV: environment, CDKTF_OUTDIR: outputFolder(loadEnvironment(environment).name) },
    log: join(LOG_FOLDER, "synth.log"),
  });
}
