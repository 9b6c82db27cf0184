/** Entry point of the saved copy of `gvfx trading`, which contains its environment. */
import { Command } from "commander";
import { environmentSchema } from "../../../environments/schema";
import { exitWithError, runToCompletion } from "../../command/exit";
import { tolerateClosedOutput } from "../../command/interrupt";
import { addExampleEnvironmentGuard } from "../../systems/example-guard";
import { unsetDefaultNomadToken } from "../../systems/operator/shell-exports";
import { createTradingCommand } from "../command";
import { parseEmergencyCommand } from "./arguments.mjs";

/** Defined by `saveTradingCommand`. */
declare const SAVED: { readonly environment: unknown; readonly selector: string; readonly at: string };

const env = environmentSchema.parse(SAVED.environment);
process.env.GVFX_ENV = SAVED.selector;
// The saved copy must not replace itself.
delete process.env.GVFX_BUNDLE;
unsetDefaultNomadToken(process.env);
tolerateClosedOutput();
console.error(`\nFalling back to environment "${env.name}" as it was last deployed or checked (saved ${SAVED.at}).`);
const program = addExampleEnvironmentGuard(new Command("gvfx").addCommand(createTradingCommand(() => env)));
// The operator may run this file without the launcher.
const emergency = parseEmergencyCommand(process.argv.slice(2), process.env);
if (emergency?.refusal) exitWithError(emergency.refusal);
else void runToCompletion(program.parseAsync(emergency?.args ?? process.argv.slice(2), { from: "user" }));
