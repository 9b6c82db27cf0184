/** Entry point of the gvfx CLI. Environment variables are read only here and in each command's entry point. */
import { loadEnvironment } from "../environments/load";
import { runToCompletion } from "./command/exit";
import { tolerateClosedOutput } from "./command/interrupt";
import { createProgram } from "./registry";
import { unsetDefaultNomadToken } from "./systems/operator/shell-exports";

unsetDefaultNomadToken(process.env);
tolerateClosedOutput();
void runToCompletion(createProgram(() => loadEnvironment(process.env.GVFX_ENV)).parseAsync());
