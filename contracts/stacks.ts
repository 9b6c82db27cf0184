/**
 * The platform's stacks, in dependency order. A project's main.ts may declare more, so code that means "every stack"
 * reads the manifest (scripts/systems/terraform/manifest.ts).
 */
export const STACK_IDS = ["foundation", "data-plane", "app", "cutover"] as const;
