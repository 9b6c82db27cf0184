/** The commands and runbook pages that the migration registers with the CLI. */
import type { Environment } from "../environments/schema";
import type { Command } from "commander";
import { cutoverCommand } from "./cutover/command";
import { createDataMoveCommands } from "./data-move/command";
import { renderMigrationRunbooks } from "../lab/docs/migration/runbooks";

export const migrationCliExtension = {
  createCommands(environment: () => Environment): Record<"data" | "migration", readonly Command[]> {
    return { data: createDataMoveCommands(environment), migration: [cutoverCommand(environment)] };
  },
  pages: renderMigrationRunbooks,
};
