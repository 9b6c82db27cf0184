/** `gvfx open`: prints the URLs of an environment's web UIs and APIs, and the token that each needs. */
import { Command } from "commander";
import type { Environment } from "../../environments/schema";
import { createCommandActionFactory } from "../systems/command-context";
import type { CommandIo } from "../command/io";
import { declareModes, refuseFlags } from "../command/modes";
import type { EndpointListingOptions } from "../systems/connection";
import { formatEndpoints } from "../systems/connect";
import { isDisposableEnvironment } from "../../environments/sandbox";

export function createPrintUrlsCommand(environment: () => Environment, io: CommandIo = {}): Command {
  const run = createCommandActionFactory(environment, io);
  return declareModes(new Command("open"), {
    "--env": "reads",
    "[--tokens]": "reads",
  })
    .description("print the URLs of the frontend, the APIs and the cluster UIs, and where to find each token")
    .option("--tokens", "also print the tokens (not for real machines)", false)
    .option(
      "--env",
      "print shell exports for cdktf, nomad, consul and vault instead; for real machines, without the tokens",
      false,
    )
    .action(
      run(({ env, variables, write, writeData }, options: EndpointListingOptions, command: Command) => {
        if (!isDisposableEnvironment(env)) refuseFlags(command, ["--tokens"], "an environment of real machines");
        (options.env ? writeData : write)(formatEndpoints(env, options, variables));
      }),
    );
}
