/** Entry point of the gvfx CLI. Environment variables are read only here and in each command's entry point. */
import type { Command } from "commander";
import { loadEnvironment } from "../environments/load";
import type { EnvironmentParser } from "../environments/parse";
import type { Environment } from "../environments/schema";
import { loadHooks } from "./add-ons";
import { runToCompletion } from "./command/exit";
import { interruptOnClosedOutput } from "./command/interrupt";
import { refuseMistypedCommandLine } from "./command/mistyped";
import { createCoreProgram, type EnvironmentLoader } from "./program";
import { unsetExportedNomadReaderToken } from "./systems/operator/shell-exports";
import { addHookToListPausedTradingRuns } from "./trading/agent";

/**
 * Returns whether the arguments name a subcommand of `group`. `gvfx data` without a subcommand does not count, because
 * its help must also list the add-ons' commands, which are registered only when the full CLI is loaded.
 */
function hasCommand(group: Command, [name, ...rest]: readonly string[]): boolean {
  const command = group.commands.find((it) => it.name() === name);
  return command !== undefined && (name !== "data" || hasCommand(command, rest));
}

async function createFullProgram(environment: EnvironmentLoader, args: readonly string[]): Promise<Command> {
  const { createProgram, requireCommandInstalled } = await import("./registry");
  requireCommandInstalled(args);
  return createProgram(environment);
}

async function main(): Promise<void> {
  let loaded: Environment | undefined;
  const load = (parse?: EnvironmentParser): Environment => (loaded = loadEnvironment(process.env.GVFX_ENV, parse));
  const args = process.argv.slice(2);
  const core = createCoreProgram(load);
  const program = hasCommand(core, args) ? core : await createFullProgram(load, args);
  loadHooks()?.addHooks(program, () => loaded ?? load());
  addHookToListPausedTradingRuns(program, () => loaded ?? load());
  refuseMistypedCommandLine(program, args, process.env);
  await program.parseAsync(args, { from: "user" });
}

unsetExportedNomadReaderToken(process.env);
interruptOnClosedOutput();
void runToCompletion(main());
