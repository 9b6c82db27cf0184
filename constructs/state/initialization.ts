/** Terraform's memory of the state that a stack's folder was initialized for. */
import { existsSync, readFileSync, rmSync } from "node:fs";
import { basename, dirname, join, normalize } from "node:path";
import * as z from "zod";
import type { EnvironmentInput } from "../../environments/schema";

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
 * Releases before this one initialized every environment in one folder. Left there, another environment's state is what
 * Terraform offers to "migrate": a copy of it over this one's. A state that this environment itself had before stays
 * remembered, since that migration is due.
 * @param outdir output folder of the environment, after a synth
 * @param others backends of the other environments
 */
export function forgetOtherStates(outdir: string, stacks: readonly string[], others: readonly Backend[]): void {
  for (const stack of stacks) {
    if (isStateOfAny(rememberedBackend(outdir, stack), stack, others)) rmSync(memoryOf(outdir, stack));
  }
}

/** What a stack's folder was initialized for: type and configuration, as Terraform wrote them; undefined when it was for nothing. */
export function rememberedBackend(outdir: string, stack: string): unknown {
  const file = memoryOf(outdir, stack);
  return existsSync(file) ? (JSON.parse(readFileSync(file, "utf8")) as { backend?: unknown }).backend : undefined;
}

const memoryOf = (outdir: string, stack: string): string =>
  join(outdir, "stacks", stack, ".terraform", "terraform.tfstate");

/** @param backend its type and configuration; of one that is not known, nothing is */
export function isStateOfAny(backend: unknown, stack: string, others: readonly Backend[]): boolean {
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
