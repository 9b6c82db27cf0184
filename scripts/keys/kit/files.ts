/** The files on the operator's machine that a fresh clone lacks. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { z } from "zod";
import { STACK_IDS } from "../../../contracts/stacks";
import { decoded } from "../../../contracts/text-file";
import { fileOf } from "../../../environments/load";
import type { Environment } from "../../../environments/schema";
import { parseJson } from "../../command/json";
import { lockFileOf } from "../../systems/image-lock";

const stateSchema = z.object({
  lineage: z.string(),
  serial: z.number(),
  resources: z.array(z.unknown()),
  outputs: z.unknown().optional(),
});

export const isStateFile = (path: string): boolean => path.endsWith(".tfstate");

/** Undefined for anything but a Terraform state. */
export function parseState(content: Buffer): z.infer<typeof stateSchema> | undefined {
  return stateSchema.safeParse(parseJson(decoded(content))).data;
}

/** Terraform leaves an empty file when it first locks a state, and one without resources after a destroy. */
export function isEmptyState(content: Buffer): boolean {
  return decoded(content).trim() === "" || parseState(content)?.resources.length === 0;
}

/** Foundation's first. None with HCP Terraform. */
export function listStateFiles({ backend }: Environment): string[] {
  return backend.kind === "local" ? STACK_IDS.map((stack) => toKitPath(join(backend.folder, `${stack}.tfstate`))) : [];
}

/** Every path that a kit of this environment may hold. */
export function listKitPaths(env: Environment): string[] {
  const { name, nomad } = env;
  const moves = join(".gvfx", name, "data", "move");
  const journals = (existsSync(moves) ? readdirSync(moves) : []).map((id) => join(moves, id, "journal.jsonl"));
  const settings = [fileOf(name), nomad.authorityFile, nomad.rotationFile, lockFileOf(env)];
  return [
    ...listStateFiles(env),
    ...[...settings, join(".gvfx", name, "perf-baseline.json"), ...journals].map(toKitPath),
  ];
}

/** Those that exist. */
export function readKitFiles(env: Environment): Map<string, Buffer> {
  return new Map(
    listKitPaths(env)
      .filter((path) => existsSync(path))
      .map((path) => [path, readFileSync(path)] as const)
      .filter(([path, content]) => !(isStateFile(path) && isEmptyState(content))),
  );
}

function toKitPath(path: string): string {
  const inside = relative("", path);
  return inside.startsWith("../") ? resolve(path) : inside;
}
