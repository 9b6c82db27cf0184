/** The commands and runbook pages that the migration registers with the CLI. */
import type { Command } from "commander";
import type { Environment } from "../../environments/schema";
import { setLedgerClaimReader } from "../procedure/open-claims";
import { printNextStepAfterCommands } from "./checklist/next-step";
import { cutoverCommand } from "./cutover/command";
import { inferCutoverClaimFromLedger } from "./cutover/half-done";
import { moveCommands } from "./data-move/command";
import { renderMigrationRunbooks } from "./runbooks";

export const migration = {
  commands(environment: () => Environment): Command[] {
    setLedgerClaimReader(inferCutoverClaimFromLedger);
    return [cutoverCommand(environment)];
  },
  dataCommands: moveCommands,
  addHooks: printNextStepAfterCommands,
  pages: renderMigrationRunbooks,
};
