/** `gvfx data`: commands that backfill, back up and restore the app's data. */
import { Command } from "commander";
import type { Environment } from "../../environments/schema";
import { backfillCommands } from "./backfill/command";
import { convexMaintenanceCommands } from "./convex/command";
import { restoreCommands } from "./restore/command";

/** Commands under their heading in `--help`. */
export type CommandSection = readonly [title: string, commands: readonly Command[]];

/**
 * Builds the `gvfx data` command group.
 * @param environment called only by subcommands that need the environment
 */
export function dataCommand(environment: () => Environment, addedSections: readonly CommandSection[]): Command {
  const data = new Command("data").description("manage Convex snapshots, market data, backups and restores");
  const groups: readonly CommandSection[] = [
    ...addedSections,
    ["Convex:", convexMaintenanceCommands(environment)],
    ["Market data:", backfillCommands(environment)],
    ["Backups:", restoreCommands(environment)],
  ];
  for (const [title, commands] of groups) for (const command of commands) data.addCommand(command.helpGroup(title));
  return data;
}
