/** The commands and runbook pages that the migration registers with the CLI. */
import type { Environment } from "../../environments/schema";
import type { Command } from "commander";
import { cutoverCommand } from "./cutover/command";
import { moveCommands } from "./data-move/command";
import { registerLedgerClaimReader } from "./hooks";
import { renderMigrationRunbooks } from "./runbooks";

export const migrationCliExtension = {
  createCommands(environment: () => Environment): Record<"data" | "migration", readonly Command[]> {
    registerLedgerClaimReader();
    return { data: moveCommands(environment), migration: [cutoverCommand(environment)] };
  },
  pages: renderMigrationRunbooks,
};
