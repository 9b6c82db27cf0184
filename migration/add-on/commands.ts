/** The commands that the migration adds to gvfx. */
import type { EnvironmentLoader, ExtraCommandsByHelpSection } from "../../scripts/program";
import { convexCommands } from "../convex/command";
import { cutoverCommand } from "../cutover/command";
import { createDataMoveCommands } from "../data-move/command";
import { snapshotCommands } from "../snapshot/command";

export function createCommands(environment: EnvironmentLoader): ExtraCommandsByHelpSection {
  return {
    data: [
      ["Convex snapshots:", [...snapshotCommands(environment), ...convexCommands(environment)]],
      ["Move from legacy to Nomad:", createDataMoveCommands(environment)],
    ],
    migration: [cutoverCommand(environment)],
  };
}
