/** Reads and writes the files that a key rotation updates: the key versions in use, and Nomad's CA certificate. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { INITIAL_KEY_ROTATION_STATE, parseRotation, normalizePem } from "../../../contracts/rotation";
import { readText } from "../../../contracts/text-file";
import type { Environment } from "../../../environments/schema";
import { gvfxInvocation } from "../../command/invocation";
import { replaceFile } from "../../systems/replace-file";
import type { TerraformDeployOperations } from "../../systems/terraform/terraform";
import type { KeyRotationStateFile } from "./shared-keys";

export function openKeyRotationStateFile({ name, nomad: { rotationFile: path } }: Environment): KeyRotationStateFile {
  const checked = join(".gvfx", name, "rotation-configuration");
  return {
    path,
    read: () => (existsSync(path) ? parseRotation(readText(path), path) : INITIAL_KEY_ROTATION_STATE),
    write: (rotation) => replaceFile(path, `${JSON.stringify(rotation, null, 2)}\n`),
    checked: {
      path: checked,
      read: () => (existsSync(checked) && readText(checked)) || undefined,
      write: (digest = "") => replaceFile(checked, digest),
    },
  };
}

/**
 * Writes the foundation stack's `nomad-ca` output to the CA file that the other stacks read. Returns whether the file
 * changed.
 */
export async function writeCaFile(
  { name, nomad: { caFile } }: Environment,
  deployer: Pick<TerraformDeployOperations, "outputs">,
): Promise<boolean> {
  const pem = (await deployer.outputs("foundation"))["nomad-ca"];
  if (pem === undefined)
    throw new Error(
      `foundation has no output nomad-ca, so nothing was written. Deploy it first: ${gvfxInvocation(name)} deploy foundation`,
    );
  if (existsSync(caFile) && normalizePem(readText(caFile)) === normalizePem(pem)) return false;
  replaceFile(caFile, pem);
  return true;
}

/** Returns whether the CA file exists and differs from the deployed CA certificate. */
export async function isCaFileStale(
  { nomad: { caFile } }: Environment,
  deployer: Pick<TerraformDeployOperations, "outputs">,
): Promise<boolean> {
  if (!existsSync(caFile)) return false;
  return normalizePem(readText(caFile)) !== normalizePem((await deployer.outputs("foundation"))["nomad-ca"] ?? "");
}

/**
 * Updates the CA file with the deployed certificate, if the environment uses that file. A rotation calls this after
 * each deploy.
 */
export async function syncCaFile(
  env: Environment,
  deployer: Pick<TerraformDeployOperations, "outputs">,
): Promise<boolean> {
  return existsSync(env.nomad.caFile) && (await writeCaFile(env, deployer));
}
