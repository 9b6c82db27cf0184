/** `gvfx lab open`: prints the lab's URLs and how to log in. */
import type { Command } from "commander";
import type { Environment } from "../../environments/schema";
import { createCommandActionFactory } from "../../scripts/systems/command-context";
import type { CommandIo } from "../../scripts/command/io";
import { declareModes } from "../../scripts/command/modes";
import type { EndpointListingOptions } from "../../scripts/systems/connection";
import { formatLabEndpoints, type LabEndpointDependencies } from "../systems/endpoints";
import { requireLab } from "../environments/require-lab";

interface OpenCommandDependencies extends CommandIo {
  /** Overrides how credentials are read and written. @default the local lab's files */
  readonly sources?: LabEndpointDependencies;
}

export function registerOpenCommand(
  lab: Command,
  environment: () => Environment,
  io: OpenCommandDependencies = {},
): void {
  const run = createCommandActionFactory(environment, io);
  declareModes(lab.command("open"), {
    "--env": "reads",
    "[--tokens]": "reads",
  })
    .description("print the URLs of the UIs and APIs, and how to log in")
    .option("--tokens", "show the tokens too", false)
    .option("--env", "print shell exports instead, tokens included, for nomad, consul, vault and bao", false)
    .action(
      run(({ env, write, writeData }, options: EndpointListingOptions) =>
        (options.env ? writeData : write)(formatLabEndpoints(env, requireLab(env), options, io.sources)),
      ),
    );
}
