/** Plans a stack and describes the result. */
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
