/** Entry point of the standalone fallback bundle of `gvfx trading`, which embeds the environment's configuration. */
import { Command } from "commander";
import { environmentSchema } from "../../../environments/schema";
import { exitWithError, runToCompletion } from "../../command/exit";
import { interruptOnClosedOutput } from "../../command/interrupt";
import { addExampleEnvironmentGuard } from "../../systems/example-guard";
import { unsetExportedNomadReaderToken } from "../../systems/operator/shell-exports";
import { createTradingCommand } from "../command";
import { parseEmergencyCommand } from "./arguments.mjs";
import { writeStderr } from "../../command/output";

/** The environment, its GVFX_ENV value and the time of saving, which `saveStandaloneTradingCli` embeds in this bundle. */
declare const SAVED: { readonly environment: unknown; readonly selector: string; readonly at: string };

const env = environmentSchema.parse(SAVED.environment);
process.env.GVFX_ENV = SAVED.selector;
// Unset GVFX_BUNDLE, so that this fallback bundle never saves a new bundle over itself.
delete process.env.GVFX_BUNDLE;
unsetExportedNomadReaderToken(process.env);
interruptOnClosedOutput();
writeStderr(`\nFalling back to environment "${env.name}" as it was last deployed or checked (saved ${SAVED.at}).`);
const program = addExampleEnvironmentGuard(new Command("gvfx").addCommand(createTradingCommand(() => env)));
// Parse the arguments here too, because the operator may run this bundle directly with `node`.
const emergency = parseEmergencyCommand(process.argv.slice(2), process.env);
if (emergency?.refusal) exitWithError(emergency.refusal);
else void runToCompletion(program.parseAsync(emergency?.args ?? process.argv.slice(2), { from: "user" }));
