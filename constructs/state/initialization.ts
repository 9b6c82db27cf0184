/** Reads and clears the backend that `terraform init` recorded in a stack's directory. */
import { existsSync, readFileSync, rmSync } from "node:fs";
import { basename, dirname, join, normalize } from "node:path";
import * as z from "zod";
import type { EnvironmentInput } from "../../environments/schema";

/** An environment's Terraform state backend settings. */
export type Backend = EnvironmentInput["backend"];

const backendSchema = z.discriminatedUnion("type", [
  z.object({ type: z.literal("local"), config: z.object({ path: z.string() }) }),
  z.object({
    type: z.literal("cloud"),
    config: z.object({
      hostname: z.string().nullish(),
      organization: z.string(),
      workspaces: z.object({ name: z.string() }),
    }),
  }),
]);

/**
 * Deletes the backend configuration that `terraform init` cached for a stack, if it belongs to another environment.
 * Earlier releases initialized all environments in one directory, and Terraform would offer to "migrate" the other
 * environment's state, overwriting this one's. If the cache names this environment's own previous backend, it is kept,
 * because that migration is intended.
 * @param outdir the environment's output directory, after a synth
 * @param others backends of the other environments
 */
export function clearForeignBackendCache(outdir: string, stacks: readonly string[], others: readonly Backend[]): void {
  for (const stack of stacks) {
    if (matchesAnyBackend(readCachedBackend(outdir, stack), stack, others)) rmSync(backendRecordPath(outdir, stack));
  }
}

/**
 * Returns the backend type and configuration that `terraform init` recorded for a stack, or undefined if it is not
 * initialized.
 */
export function readCachedBackend(outdir: string, stack: string): unknown {
  const file = backendRecordPath(outdir, stack);
  return existsSync(file) ? (JSON.parse(readFileSync(file, "utf8")) as { backend?: unknown }).backend : undefined;
}

const backendRecordPath = (outdir: string, stack: string): string =>
  join(outdir, "stacks", stack, ".terraform", "terraform.tfstate");

/**
 * Returns whether a recorded backend points to the stack's state in any of the `others` backends.
 * @param backend type and configuration, as Terraform recorded them. An unrecognized backend matches nothing
 */
export function matchesAnyBackend(backend: unknown, stack: string, others: readonly Backend[]): boolean {
  const { data } = backendSchema.safeParse(backend);
  return data !== undefined && others.some((other) => isStateOf(data, other, stack));
}

function isStateOf({ type, config }: z.output<typeof backendSchema>, other: Backend, stack: string): boolean {
  if (type === "local")
    return (
      other.kind === "local" &&
      basename(config.path) === `${stack}.tfstate` &&
      dirname(config.path).endsWith(normalize(other.folder))
    );
  return (
    other.kind === "hcp" &&
    config.organization === other.organization &&
    config.workspaces.name === `${other.workspacePrefix}-${stack}`
  );
}
