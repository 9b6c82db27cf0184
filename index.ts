/** The package's root export: everything that a main.ts needs. */
export { HclJob, type HclJobProps } from "./constructs/nomad/hcl-job";
export { production, staging } from "./environments/example";
export { loadEnvironment } from "./environments/load";
export type { Environment, EnvironmentFile } from "./environments/schema";
export { ExtensionStack, type ExtensionStackProps } from "./stacks/extension";
export { declareStacks, type PlatformStacks } from "./stacks/platform";
export { runApp } from "./synth";
