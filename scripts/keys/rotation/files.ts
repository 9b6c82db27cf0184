/** The environment's files that a rotation keeps: which generations are in use, and the authority. */
import { existsSync } from "node:fs";
import { FIRST_GENERATIONS, parseRotation, pemOf } from "../../../contracts/rotation";
import { readText } from "../../../contracts/text-file";
import type { Environment } from "../../../environments/schema";
import { gvfxFor } from "../../command/invocation";
import { replaceFile } from "../../systems/replace-file";
import type { Deployer } from "../../systems/terraform/terraform";
import type { RotationFile } from "./shared-keys";

export function rotationFile({ nomad: { rotationFile: path } }: Environment): RotationFile {
  return {
    path,
    read: () => (existsSync(path) ? parseRotation(readText(path), path) : FIRST_GENERATIONS),
    write: (rotation) => replaceFile(path, `${JSON.stringify(rotation, null, 2)}\n`),
  };
}

/** Writes the authority that foundation's outputs name where the other stacks look for it. @returns whether it was another before */
export async function writeCaFile(
  { name, nomad: { authorityFile } }: Environment,
  deployer: Pick<Deployer, "outputs">,
): Promise<boolean> {
  const pem = (await deployer.outputs("foundation"))["nomad-ca"];
  if (pem === undefined)
    throw new Error(
      `foundation has no output nomad-ca, so nothing was written. Deploy it first: ${gvfxFor(name)} deploy foundation`,
    );
  if (existsSync(authorityFile) && pemOf(readText(authorityFile)) === pemOf(pem)) return false;
  replaceFile(authorityFile, pem);
  return true;
}

/** Whether the file is in use, and holds something else than what is deployed. */
export async function authorityIsStale(
  { nomad: { authorityFile } }: Environment,
  deployer: Pick<Deployer, "outputs">,
): Promise<boolean> {
  if (!existsSync(authorityFile)) return false;
  return pemOf(readText(authorityFile)) !== pemOf((await deployer.outputs("foundation"))["nomad-ca"] ?? "");
}

/** Where the environment has the authority in a file, it is kept to what is deployed: in a rotation, after each of its deploys. */
export async function followAuthority(env: Environment, deployer: Pick<Deployer, "outputs">): Promise<boolean> {
  return existsSync(env.nomad.authorityFile) && (await writeCaFile(env, deployer));
}
