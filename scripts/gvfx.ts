/** The operator's command line. Environment variables are read here and in the commands' entries only. */
import { loadEnvironment } from "../environments/load";
import { runToCompletion } from "./command/exit";
import { tolerateClosedOutput } from "./command/interrupt";
import { createProgram } from "./registry";

tolerateClosedOutput();
void runToCompletion(createProgram(() => loadEnvironment(process.env.GVFX_ENV)).parseAsync());
