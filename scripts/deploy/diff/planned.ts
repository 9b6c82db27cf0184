/** A stack's plan, told in words. */
import { mkdirSync, mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import type { Environment } from "../../../environments/schema";
import type { SynthesizedStack } from "../../systems/terraform/manifest";
import type { StackId } from "../../systems/terraform/terraform";
import { describePlan } from "./describe";
import { failedPlan } from "./failed-plan";
import { readPlan } from "./plan";
import type { StackOutcome } from "./report";

/** @returns a plan as `terraform show -json` has it; undefined when it would do nothing */
export type Planner = (stack: StackId, file: string) => Promise<unknown>;

/** Where a stack's plan is in a folder of plans. */
export function planFile(folder: string, stack: string): string {
  return join(folder, `${stack}.tfplan`);
}

/** No deploy takes longer. */
const LEFT_AFTER_MS = 86_400_000;

/** A folder for the plans of one run, removed afterwards because plans can hold secrets. A second run at the same time has its own. */
export async function withPlans<T>({ name }: Environment, use: (folder: string) => Promise<T>): Promise<T> {
  const all = join(".gvfx", "plans", name);
  mkdirSync(all, { recursive: true, mode: 0o700 });
  // What a run left that was killed.
  for (const left of readdirSync(all))
    if (Date.now() - statSync(join(all, left)).mtimeMs > LEFT_AFTER_MS)
      rmSync(join(all, left), { recursive: true, force: true });
  const folder = mkdtempSync(join(all, "run-"));
  try {
    return await use(folder);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Construct path of each resource's address. */
export function pathsOf({ terraform }: SynthesizedStack): Map<string, string> {
  return new Map(
    Object.entries(terraform.resource ?? {}).flatMap(([type, blocks]) =>
      Object.entries(blocks).map(
        ([name, block]) => [`${type}.${name}`, block["//"]?.metadata?.path ?? `${type}.${name}`] as const,
      ),
    ),
  );
}

export async function planned(
  stack: StackId,
  synthesized: SynthesizedStack,
  planner: Planner,
  file: string,
): Promise<StackOutcome> {
  const paths = pathsOf(synthesized);
  try {
    const plan = await planner(stack, file);
    return {
      outcome: "planned",
      ...(plan === undefined ? { stack, changes: [], outputs: [] } : describePlan(readPlan(stack, plan), paths)),
    };
  } catch (error) {
    return failedPlan(stack, error, paths);
  }
}
