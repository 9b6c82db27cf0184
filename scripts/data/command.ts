/** `gvfx data`: commands that export, validate, move, backfill and restore the app's data. */
import { Command } from "commander";
import type { Environment } from "../../environments/schema";
import { backfillCommands } from "./backfill/command";
import { convexCommands } from "../../migration/convex/command";
import { restoreCommands } from "./restore/command";
import { snapshotCommands } from "../../migration/snapshot/command";

/**
 * Builds the `gvfx data` command group.
 * @param environment called only by subcommands that need the environment
 */
export function dataCommand(environment: () => Environment, moveCommands: readonly Command[]): Command {
  const data = new Command("data").description("manage Convex snapshots, market data, backups and restores");
  const groups: readonly (readonly [title: string, commands: readonly Command[]])[] = [
    ["Convex snapshots:", [...snapshotCommands(environment), ...convexCommands(environment)]],
    ["Move from legacy to Nomad:", moveCommands],
    ["Market data:", backfillCommands(environment)],
    ["Backups:", restoreCommands(environment)],
  ];
  for (const [title, commands] of groups) for (const command of commands) data.addCommand(command.helpGroup(title));
  return data;
}
