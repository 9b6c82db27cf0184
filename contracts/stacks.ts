/**
 * The platform's stacks, in dependency order. A project's main.ts may declare more, so code that means "every stack"
 * reads the manifest (scripts/systems/terraform/manifest.ts).
 */
export const STACK_IDS = ["foundation", "data-plane", "app", "cutover"] as const;

/** The platform's stacks, after the stack that creates the machines of a local test cluster (lab). */
export const RESERVED_STACK_IDS: readonly string[] = ["lab", ...STACK_IDS];

/** Returns whether the project's main.ts declares a stack, rather than the platform. */
export function isOwnStack(stack: string): boolean {
  return !RESERVED_STACK_IDS.includes(stack);
}
