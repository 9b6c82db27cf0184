/** Parses the stack names given on a command line. */
import { STACK_IDS } from "../../contracts/stacks";
import type { StackId } from "../systems/terraform/terraform";

/**
 * Returns the named stacks in dependency order, or all stacks if none is named.
 * @throws Error for an unknown name, listing the valid ones
 */
export function parseStackNames(names: readonly string[]): StackId[] {
  const unknown = names.filter((name) => !(STACK_IDS as readonly string[]).includes(name));
  if (unknown.length > 0)
    throw new Error(
      `${unknown.join(", ")} ${unknown.length === 1 ? "is not a stack" : "are not stacks"}; choose from ${STACK_IDS.join(", ")}`,
    );
  return STACK_IDS.filter((stack) => names.length === 0 || names.includes(stack));
}
