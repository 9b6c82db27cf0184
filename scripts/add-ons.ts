/** The list of commands that the optional folders add (docs/decisions/0011-lab-and-migration.md). */
import type { Command } from "commander";
import { ignoreMissingAddOn } from "../environments/add-ons";
import type { EnvironmentLoader, ExtraCommandsByHelpSection } from "./program";

interface CommandsModule {
  /** @param drill the group `gvfx drill`, to which the add-on may add commands */
  createCommands(environment: EnvironmentLoader, drill: Command): ExtraCommandsByHelpSection;
}

export interface CommandAddOn {
  readonly folder: string;
  /** Command lines that report the missing folder, instead of an unknown command. */
  readonly commands: readonly string[];
  load(): CommandsModule | undefined;
}

export const COMMAND_ADD_ONS: readonly CommandAddOn[] = [
  {
    folder: "migration",
    commands: ["cutover", "data move", "data export", "data import", "data validate", "data diff"],
    load() {
      try {
        return require("../migration/add-on/commands");
      } catch (error) {
        return ignoreMissingAddOn(error);
      }
    },
  },
  {
    folder: "lab",
    commands: ["lab", "docs", "drill singleton", "drill recovery", "drill report", "drill clean"],
    load() {
      try {
        return require("../lab/add-on/commands");
      } catch (error) {
        return ignoreMissingAddOn(error);
      }
    },
  },
];

/** Loads the hooks that run after every command. They are apart from the commands, which a daily one never loads. */
export function loadHooks(): { addHooks(program: Command, environment: EnvironmentLoader): void } | undefined {
  try {
    return require("../migration/add-on/hooks");
  } catch (error) {
    return ignoreMissingAddOn(error);
  }
}
