/** Stacks as they are named on a command line. */
import { STACK_IDS } from "../../contracts/stacks";
import type { StackId } from "../systems/terraform/terraform";

/** @returns in the order of their dependencies; all of them when none is named. @throws Error that says which there are */
export function stacksNamed(names: readonly string[]): StackId[] {
  const unknown = names.filter((name) => !(STACK_IDS as readonly string[]).includes(name));
  if (unknown.length > 0)
    throw new Error(
      `${unknown.join(", ")} ${unknown.length === 1 ? "is not a stack" : "are not stacks"}; choose from ${STACK_IDS.join(", ")}`,
    );
  return STACK_IDS.filter((stack) => names.length === 0 || names.includes(stack));
}
