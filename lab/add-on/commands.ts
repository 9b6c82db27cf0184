/** The commands that the lab adds to gvfx. */
import type { Command } from "commander";
import type { EnvironmentLoader, ExtraCommandsByHelpSection } from "../../scripts/program";
import { createLabCommand } from "../commands/command";
import { requireSourceCheckout } from "../commands/source-checkout";
import { docsCommand, generateDocsPages } from "../docs/command";
import { addLabDrills } from "../drills/command";

export function createCommands(_environment: EnvironmentLoader, drill: Command): ExtraCommandsByHelpSection {
  const docs: Command = docsCommand(() => generateDocsPages(docs.parent!));
  const [development, platformDrills] = [[createLabCommand(), docs], drill.commands.length];
  for (const command of [...development, ...addLabDrills(drill).commands.slice(platformDrills)])
    command.hook("preAction", (_, action) => requireSourceCheckout(action));
  return { development };
}
