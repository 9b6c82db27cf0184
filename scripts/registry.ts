/** Assembles the complete gvfx CLI: the core, the commands that are rarely used, and those of the add-ons. */
import type { Command } from "commander";
import { RUNS_IN_SOURCE_CHECKOUT } from "../environments/source-root";
import { COMMAND_ADD_ONS } from "./add-ons";
import { UserError } from "./command/errors";
import { renderCommand } from "./deploy/render/command";
import { drillCommand } from "./drill/command";
import { createCoreProgram, type EnvironmentLoader } from "./program";
import { quoteIfNeeded } from "../contracts/shell";

export function createProgram(environment: EnvironmentLoader): Command {
  const drill = drillCommand(environment);
  const added = COMMAND_ADD_ONS.flatMap((addOn) => addOn.load()?.createCommands(environment, drill) ?? []);
  return createCoreProgram(environment, {
    data: added.flatMap(({ data = [] }) => data),
    migration: added.flatMap(({ migration = [] }) => migration),
    development: [...added.flatMap(({ development = [] }) => development), drill, renderCommand(environment)],
  });
}

/** @throws UserError if the arguments name a command whose folder this installation lacks */
export function requireCommandInstalled(args: readonly string[]): void {
  for (const { folder, commands, load } of COMMAND_ADD_ONS) {
    const isNamed = commands.some((line) => line.split(" ").every((word, at) => word === args[at]));
    if (!isNamed || load()) continue;
    const command = args.map(quoteIfNeeded).join(" ");
    const fix = RUNS_IN_SOURCE_CHECKOUT
      ? `restore the folder from git; \`git log -1 -- ${folder}\` names the commit that deleted it`
      : `clone the platform's repository, and run there: npm ci && npm run gvfx -- ${command}`;
    throw new UserError(
      `gvfx ${command} needs the platform's folder ${folder}/, which ${RUNS_IN_SOURCE_CHECKOUT ? "has been deleted" : "the npm package does not contain"}\n` +
        `Nothing was done.\nFix: ${fix}`,
    );
  }
}
