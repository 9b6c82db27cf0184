/** Entry point of the gvfx CLI. Environment variables are read only here and in each command's entry point. */
import { loadEnvironment } from "../environments/load";
import type { EnvironmentParser } from "../environments/parse";
import type { Environment } from "../environments/schema";
import { runToCompletion } from "./command/exit";
import { tolerateClosedOutput } from "./command/interrupt";
import { refuseMistypedCommandLine } from "./command/mistyped";
import { createProgram } from "./registry";
import { unsetDefaultNomadToken } from "./systems/operator/shell-exports";
import { reportPausedRunsAfterProcedures } from "./trading/agent";

async function main(): Promise<void> {
  let loaded: Environment | undefined;
  const load = (parse?: EnvironmentParser): Environment => (loaded = loadEnvironment(process.env.GVFX_ENV, parse));
  const program = createProgram(load);
  reportPausedRunsAfterProcedures(program, () => loaded ?? load());
  const args = process.argv.slice(2);
  refuseMistypedCommandLine(program, args, process.env);
  await program.parseAsync(args, { from: "user" });
}

unsetDefaultNomadToken(process.env);
tolerateClosedOutput();
void runToCompletion(main());
