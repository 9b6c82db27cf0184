/** Plans a stack and describes the result. Also manages the temporary plan files. */
import { mkdirSync, mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import type { Environment } from "../../../environments/schema";
import type { SynthesizedStack } from "../../systems/terraform/manifest";
import type { StackId } from "../../systems/terraform/terraform";
import { describePlan } from "./describe";
import { describeFailedPlan } from "./failed-plan";
import { readPlan } from "./plan";
import type { StackPlanOutcome } from "./report";

/**
 * Plans a stack into `file`.
 * @returns the plan as printed by `terraform show -json`, or undefined if it has no changes
 */
export type StackPlanner = (stack: StackId, file: string) => Promise<unknown>;

/** Returns the path of a stack's plan file in `folder`. */
export function planFilePath(folder: string, stack: string): string {
  return join(folder, `${stack}.tfplan`);
}

/** Age at which a plan folder counts as abandoned: one day, which is longer than any deploy. */
const ABANDONED_AFTER_MS = 86_400_000;

/**
 * Calls `use` with a temporary folder for plan files, and then deletes it, because plans can contain secrets.
 * Concurrent runs get separate folders.
 */
export async function withTemporaryPlanFolder<T>(
  { name }: Environment,
  use: (folder: string) => Promise<T>,
): Promise<T> {
  const all = join(".gvfx", "plans", name);
  mkdirSync(all, { recursive: true, mode: 0o700 });
  // Delete the folders that killed runs left behind.
  for (const left of readdirSync(all))
    if (Date.now() - statSync(join(all, left)).mtimeMs > ABANDONED_AFTER_MS)
      rmSync(join(all, left), { recursive: true, force: true });
  const folder = mkdtempSync(join(all, "run-"));
  try {
    return await use(folder);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Maps each resource's address to its construct path. */
export function mapAddressesToConstructPaths({ terraform }: SynthesizedStack): Map<string, string> {
  return new Map(
    Object.entries(terraform.resource ?? {}).flatMap(([type, blocks]) =>
      Object.entries(blocks).map(
        ([name, block]) => [`${type}.${name}`, block["//"]?.metadata?.path ?? `${type}.${name}`] as const,
      ),
    ),
  );
}

export async function planAndDescribeStack(
  stack: StackId,
  synthesized: SynthesizedStack,
  planner: StackPlanner,
  file: string,
): Promise<StackPlanOutcome> {
  const paths = mapAddressesToConstructPaths(synthesized);
  try {
    const plan = await planner(stack, file);
    return {
      outcome: "planned",
      ...(plan === undefined ? { stack, changes: [], outputs: [] } : describePlan(readPlan(stack, plan), paths)),
    };
  } catch (error) {
    return describeFailedPlan(stack, error, paths);
  }
}
