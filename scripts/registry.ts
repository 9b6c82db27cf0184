/** Assembles the complete gvfx CLI from the core, lab, drill, generator and migration commands. */
import type { Command } from "commander";
import { docsCommand, generateDocsPages, type DocsPageGenerator } from "../lab/docs/command";
import { renderCommand } from "./deploy/render/command";
import { requireSourceCheckout } from "./command/invocation";
import { acceptanceDrillCommands } from "./drill/acceptance/command";
import { drillCommand } from "../lab/drills/command";
import { createLabCommand } from "../lab/commands/command";
import { migrationCliExtension } from "../migration/extension";
import { createCoreProgram, type EnvironmentLoader, type ExtraCommandsByHelpSection } from "./program";

export function renderDocs(program: Command): ReturnType<typeof generateDocsPages> {
  const generators: DocsPageGenerator[] = [];
  generators.push(migrationCliExtension.pages);
  return generateDocsPages(program, generators);
}

export function createProgram(environment: EnvironmentLoader): Command {
  const [lab, docs, drill] = [createLabCommand(), docsCommand(() => renderDocs(program)), drillCommand()];
  for (const command of [lab, docs, ...drill.commands])
    command.hook("preAction", (_, action) => requireSourceCheckout(action));
  for (const command of acceptanceDrillCommands(environment)) drill.addCommand(command);
  const optional: ExtraCommandsByHelpSection = {
    ...migrationCliExtension.createCommands(environment),
    development: [lab, drill, renderCommand(environment), docs],
  };
  const program: Command = createCoreProgram(environment, optional);
  return program;
}
