/** Parses the stack names given on a command line. */
import { STACK_IDS } from "../../contracts/stacks";
import { orderStacks, type StackGraph } from "../systems/terraform/manifest";
import { isSandboxStack } from "../../environments/sandbox";

/** Describes the stacks that a command accepts, for its help. */
export const STACK_ARGUMENT_HELP = `${STACK_IDS.join(", ")}, or a stack of your main.ts`;

/**
 * Returns the named stacks in dependency order, or all stacks if none is named. A sandbox's stack is left out.
 * @throws Error for an unknown name, listing the valid ones
 */
export function parseStackNames(names: readonly string[], stacks: StackGraph): string[] {
  const all = orderStacks(stacks).filter((stack) => !isSandboxStack(stack));
  const unknown = names.filter((name) => !all.includes(name));
  if (unknown.length > 0)
    throw new Error(
      `${unknown.join(", ")} ${unknown.length === 1 ? "is not a stack" : "are not stacks"}; choose from ${all.join(", ")}`,
    );
  return all.filter((stack) => names.length === 0 || names.includes(stack));
}
