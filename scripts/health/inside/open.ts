/** `gvfx open`: where an environment's pages and APIs are, and what each is opened with. */
import { Command } from "commander";
import type { Environment } from "../../../environments/schema";
import { createActionFactory } from "../../systems/command-context";
import type { CommandIo } from "../../command/io";
import type { OpenOptions } from "../../systems/connection";
import { formatEndpoints } from "../../systems/connect";

export function openCommand(environment: () => Environment, io: CommandIo = {}): Command {
  const run = createActionFactory(environment, io);
  return new Command("open")
    .description("URLs of the frontend, the APIs and the clusters' pages, and where the token of each is")
    .option("--tokens", "of a lab: show the tokens too", false)
    .option("--env", "print shell exports instead, for nomad, consul and vault; a lab's hold its tokens", false)
    .action(run(({ env, write }, options: OpenOptions) => write(formatEndpoints(env, options))));
}
