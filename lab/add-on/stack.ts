/** Adds the stack that creates the lab's machines, and hands them to the foundation stack. */
import type { App } from "cdktf";
import type { Environment } from "../../environments/schema";
import type { SandboxStack } from "../../stacks/add-ons";
import { labLogin } from "../constructs/login";
import { labWitness } from "../constructs/witness-join";
import { requireLab } from "../environments/require-lab";
import { LabStack } from "../stack";

export function declareMachines(app: App, environment: Environment): SandboxStack {
  const stack = new LabStack(app, "lab", { environment, lab: requireLab(environment) });
  return {
    stack,
    importMachines(scope) {
      const login = labLogin(scope, stack.login);
      return { ...login, witness: labWitness(scope, environment, login) };
    },
  };
}
