/** Lists and synthesizes the lab's Terraform stacks. */
import { loadEnvironment, getGvfxEnvValue } from "../../environments/load";
import { outputFolder } from "../../environments/output";
import { orderStacks, readManifest } from "../../scripts/systems/terraform/manifest";
import { synthesizeInChildProcess } from "../../scripts/systems/terraform/synth-process";

export const LAB_SYNTH_OUTPUT_FOLDER = outputFolder("lab");

/** Returns the stacks of the last synth, in deploy order: the lab's, the platform's and those of main.ts. */
export function listLabStacks(folder: string = LAB_SYNTH_OUTPUT_FOLDER): string[] {
  return orderStacks(readManifest(folder) ?? {});
}

/**
 * Synthesizes every stack, with the lock file's current image digests.
 * @param environment value for GVFX_ENV. Defaults to the lab environment that this process loaded
 */
export async function synthesizeLab(environment = getGvfxEnvValue("lab")): Promise<void> {
  await synthesizeInChildProcess(loadEnvironment(environment));
}
