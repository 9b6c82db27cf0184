/** Options, help and error handling that the commands which act on a running Convex share. */
import { Option } from "commander";
import type { Environment } from "../../../environments/schema";
import type { CommandIo } from "../../command/io";
import { createCommandActionFactory, type CommandActionFactory } from "../../systems/command-context";
import { explainConvexError } from "../../systems/convex/error-hints";
import { CUTOVER_SIDES } from "../../systems/sides";

export function createConvexActionFactory(environment: () => Environment, io: CommandIo): CommandActionFactory {
  return createCommandActionFactory(environment, io, {
    explain: explainConvexError,
    interrupt: { result: "Interrupted. Run the same command again: it resumes where that is possible." },
  });
}

export function createSideOption(flags: string): Option {
  return new Option(flags, "which side's Convex").choices(CUTOVER_SIDES).makeOptionMandatory();
}

export const CREDENTIALS_HELP = `
The platform's admin key comes from the secret store, with NOMAD_TOKEN (the cutover operator's to read, the operator's
to store) or, with Vault, VAULT_TOKEN and VAULT_CACERT. Legacy's is LEGACY_CONVEX_ADMIN_KEY, or over SSH the output of
legacy.commands.convexAdminKey or the key of \`npx convex dev\`.`;
