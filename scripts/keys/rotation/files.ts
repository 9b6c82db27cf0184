/** The environment's files that a rotation keeps: which generations are in use, and the authority. */
import { existsSync, mkdirSync, renameSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { FIRST_GENERATIONS, parseRotation, pemOf } from "../../../contracts/rotation";
import { readText } from "../../../contracts/text-file";
import type { Environment } from "../../../environments/schema";
import { gvfxFor } from "../../command/invocation";
import type { Deployer } from "../../systems/terraform/terraform";
import type { RotationFile } from "./shared-keys";

export function rotationFile({ nomad: { rotationFile: path } }: Environment): RotationFile {
  return {
    path,
    read: () => (existsSync(path) ? parseRotation(readText(path), path) : FIRST_GENERATIONS),
    write: (rotation) => writeAtomically(path, `${JSON.stringify(rotation, null, 2)}\n`),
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
  writeAtomically(authorityFile, pem);
  return true;
}

/** A killed command must not leave half a file, which every later synth would refuse. */
function writeAtomically(path: string, text: string): void {
  const temporary = `${path}.${process.pid}.tmp`;
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(temporary, text);
  renameSync(temporary, path);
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
