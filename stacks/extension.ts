/** A stack for the operator's own resources. */
import type { NomadProvider } from "@cdktf/provider-nomad/lib/provider";
import { App, TerraformStack } from "cdktf";
import type { Construct } from "constructs";
import { nomadProvider } from "../constructs/nomad/provider";
import { configureBackend } from "../constructs/state/backend";
import { ProblemError } from "../contracts/problem";
import type { Environment } from "../environments/schema";

export interface ExtensionStackProps {
  readonly environment: Environment;
}

/**
 * A stack with the environment's state backend and the app stack's Nomad provider. It depends on the foundation stack,
 * which starts Nomad.
 */
export class ExtensionStack extends TerraformStack {
  constructor(scope: Construct, id: string, { environment }: ExtensionStackProps) {
    super(scope, id);
    const { node } = App.of(this);
    const provider = node.tryFindChild("app")?.node.tryFindChild("nomad") as NomadProvider | undefined;
    if (provider?.caPem === undefined)
      throw new ProblemError(
        "platform-not-declared",
        { stack: id },
        `The stack "${id}" needs the platform's stacks, which are not declared yet.\n` +
          "Fix: in main.ts, call declareStacks(app, environment) before new ExtensionStack",
      );
    configureBackend(this, environment.backend);
    nomadProvider(this, { environment, caPem: provider.caPem });
    this.addDependency(node.findChild("foundation") as TerraformStack);
  }
}
