/** Finds stacks that main.ts no longer declares, although their resources still exist. */
import { join } from "node:path";
import { isStateEmpty } from "../../constructs/state/missing-state";
import type { Environment } from "../../environments/schema";
import { listStacksWithStateFile } from "../systems/terraform/local-states";
import type { StackGraph } from "../systems/terraform/manifest";

/** The consequence of removing a stack from main.ts, and how to remove its resources. */
export const REMOVED_STACK_ADVICE =
  "Nothing destroys or updates them. Fix: to delete them, declare the stack without its resources and deploy it; then remove it";

/** Returns a warning for each local state that holds resources, but belongs to no declared stack. */
export function describeRemovedStacks({ backend }: Environment, stacks: StackGraph): string[] {
  if (backend.kind !== "local") return [];
  return listStacksWithStateFile(backend.folder).flatMap((stack) => {
    const file = join(backend.folder, `${stack}.tfstate`);
    return Object.hasOwn(stacks, stack) || isStateEmpty(file)
      ? []
      : [`Warning: main.ts declares no stack ${stack}, but ${file} still lists resources. ${REMOVED_STACK_ADVICE}`];
  });
}
