/** Guards the commands that build or write files in the source tree. */
import type { Command } from "commander";
import { RUNS_IN_SOURCE_CHECKOUT } from "../../environments/source-root";
import { fullSubcommandName } from "../../scripts/command/invocation";

/** @throws Error if gvfx runs outside the checkout */
export function requireSourceCheckout(command: Command): void {
  if (RUNS_IN_SOURCE_CHECKOUT) return;
  const typed = fullSubcommandName(command);
  throw new Error(
    `gvfx ${typed} needs a checkout of the platform, but this folder has only the npm package\n` +
      `The command uses the source tree. Nothing was done.\n` +
      `Fix: clone the platform's repository, and run there: npm ci && npm run gvfx -- ${typed}`,
  );
}
