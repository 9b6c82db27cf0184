/** The operator's command line. Environment variables are read here and in the commands' entries only. */
import { loadEnvironment } from "../environments/load";
import { toItsEnd } from "./command/frame";
import { tolerateClosedOutput } from "./command/interrupt";
import { gvfxProgram } from "./command/program";

tolerateClosedOutput();
void toItsEnd(gvfxProgram(() => loadEnvironment(process.env.GVFX_ENV)).parseAsync());
