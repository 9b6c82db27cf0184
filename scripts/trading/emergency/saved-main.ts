/** Entry point of the saved copy of `gvfx trading`, which contains its environment. */
import { Command } from "commander";
import { environmentSchema } from "../../../environments/schema";
import { runToCompletion } from "../../command/exit";
import { tolerateClosedOutput } from "../../command/interrupt";
import { addExampleEnvironmentGuard } from "../../systems/example-guard";
import { unsetDefaultNomadToken } from "../../systems/operator/shell-exports";
import { createTradingCommand } from "../command";

/** Defined by `saveTradingCommand`. */
declare const SAVED: { readonly environment: unknown; readonly selector: string; readonly at: string };

const env = environmentSchema.parse(SAVED.environment);
process.env.GVFX_ENV = SAVED.selector;
// The saved copy must not replace itself.
delete process.env.GVFX_BUNDLE;
unsetDefaultNomadToken(process.env);
tolerateClosedOutput();
console.error(`\nFalling back to environment "${env.name}" as it was last deployed or checked (saved ${SAVED.at}).`);
void runToCompletion(
  addExampleEnvironmentGuard(new Command("gvfx").addCommand(createTradingCommand(() => env))).parseAsync(),
);
