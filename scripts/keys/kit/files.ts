/**
 * Lists and reads the local files that a recovery kit saves, such as the Terraform states, which a fresh clone lacks.
 */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { z } from "zod";
import { listStackIds } from "../../../constructs/state/output-folder";
import { ProblemError } from "../../../contracts/problem";
import { STACK_IDS } from "../../../contracts/stacks";
import { decodeTextBytes } from "../../../contracts/text-file";
import { environmentFilePath } from "../../../environments/load";
import { outputFolder } from "../../../environments/output";
import type { Environment } from "../../../environments/schema";
import { RUNS_IN_SOURCE_CHECKOUT } from "../../../environments/source-root";
import { parseJson } from "../../command/json";
import { imageLockPath } from "../../systems/image-lock";
import { findLocalStateFile, listStacksWithStateFile } from "../../systems/terraform/local-states";
import { findProjectApp } from "../../systems/terraform/project-app";
import { listProjectFiles } from "../../systems/terraform/project-files";
import { isOwnStack } from "../../../environments/sandbox";

const stateSchema = z.object({
  lineage: z.string(),
  serial: z.number(),
  resources: z.array(z.unknown()),
  outputs: z.unknown().optional(),
});

export const isTerraformStatePath = (path: string): boolean => path.endsWith(".tfstate");

/** Parses a Terraform state file. Returns undefined for any other content. */
export function parseTerraformState(content: Buffer): z.infer<typeof stateSchema> | undefined {
  return stateSchema.safeParse(parseJson(decodeTextBytes(content))).data;
}

/**
 * Returns whether a state file is blank or has no resources. Terraform leaves such files after its first lock, and
 * after a destroy.
 */
export function isEmptyTerraformState(content: Buffer): boolean {
  return decodeTextBytes(content).trim() === "" || parseTerraformState(content)?.resources.length === 0;
}

/**
 * Returns the paths of the platform's local state files, starting with the foundation stack's. Empty if the backend is
 * HCP Terraform.
 */
export function listStateFiles({ backend }: Environment): string[] {
  return backend.kind === "local" ? STACK_IDS.map((stack) => toKitPath(join(backend.folder, `${stack}.tfstate`))) : [];
}

/** Returns the paths of the local states of the stacks that main.ts declares, or once declared. */
export function listOwnStateFiles(env: Environment): string[] {
  const { name, backend } = env;
  const inBackend =
    backend.kind === "local"
      ? listStacksWithStateFile(backend.folder)
          .filter(isOwnStack)
          .map((stack) => join(backend.folder, `${stack}.tfstate`))
      : [];
  const elsewhere = listStackIds(outputFolder(name))
    .filter(isOwnStack)
    .flatMap((stack) => findLocalStateFile(env, stack) ?? []);
  return [...new Set([...inBackend, ...elsewhere].map(toKitPath))];
}

/** Returns the files that synthesize the operator's own app. The unmodified main.ts comes with the platform. */
function listAppFiles(): string[] {
  try {
    if (findProjectApp().isStock) return [];
  } catch (error) {
    // An invalid cdktf.json must not keep the states and secrets out of a kit.
    if (!(error instanceof ProblemError)) throw error;
  }
  return [...listProjectFiles(), ...(RUNS_IN_SOURCE_CHECKOUT ? [] : ["package.json", "package-lock.json"])];
}

/** Returns the path of every file that this environment's kit may contain. */
export function listRecoveryKitPaths(env: Environment): string[] {
  const { name, nomad } = env;
  const settings = [environmentFilePath(name), nomad.caFile, nomad.rotationFile, imageLockPath(env)];
  const states = [...listStateFiles(env), ...listOwnStateFiles(env)];
  return [...new Set([...states, ...settings.map(toKitPath), ...listAppFiles(), ...listMigrationRecordPaths(env)])];
}

/** Returns the paths of legacy's latency baseline and of the data moves' journals. */
export function listMigrationRecordPaths({ name }: Environment): string[] {
  const moves = join(".gvfx", name, "data", "move");
  const journals = (existsSync(moves) ? readdirSync(moves) : []).map((id) => join(moves, id, "journal.jsonl"));
  return [join(".gvfx", name, "perf-baseline.json"), ...journals];
}

/** Reads the files that belong in a kit, skipping missing files and empty states. */
export function readFilesForRecoveryKit(env: Environment): Map<string, Buffer> {
  return new Map(
    listRecoveryKitPaths(env)
      .filter((path) => existsSync(path))
      .map((path) => [path, readFileSync(path)] as const)
      .filter(([path, content]) => !(isTerraformStatePath(path) && isEmptyTerraformState(content))),
  );
}

function toKitPath(path: string): string {
  const inside = relative("", path);
  return inside.startsWith("../") ? resolve(path) : inside;
}
