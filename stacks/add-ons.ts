/** The list of stacks that the optional folders add (docs/decisions/0011-lab-and-migration.md). */
import type { App, TerraformStack } from "cdktf";
import type { MachinesProps } from "../constructs/cluster/machines";
import { ignoreMissingAddOn } from "../environments/add-ons";
import type { Environment } from "../environments/schema";

/** The stack that creates a sandbox's machines. */
export interface SandboxStack extends Required<Pick<MachinesProps, "importMachines">> {
  readonly stack: TerraformStack;
}

export function loadSandboxStack(): { declareMachines(app: App, environment: Environment): SandboxStack } | undefined {
  try {
    return require("../lab/add-on/stack");
  } catch (error) {
    return ignoreMissingAddOn(error);
  }
}
