/**
 * The entry point for cdktf: loads the environment named by GVFX_ENV and synthesizes its stacks. Only this file and the
 * CLI's entry point read GVFX_ENV.
 */
import { formatError } from "./environments/errors";
import { loadEnvironment } from "./environments/load";
import { CDKTF_FOLDER } from "./environments/output";
import { requireExistingState } from "./scripts/systems/terraform/former-states";
import { synthesizeInPlace } from "./synth";

// cdktf captures a stack trace for every token, which costs a tenth of the synth time. Set GVFX_STACK_TRACES=1 to keep
// the traces.
if (!process.env.GVFX_STACK_TRACES) Error.captureStackTrace = () => undefined;

try {
  const environment = loadEnvironment(process.env.GVFX_ENV);
  // Check for missing Terraform state now, because cdktf initializes and deploys right after the synth.
  requireExistingState(environment);
  synthesizeInPlace(environment, process.env.CDKTF_OUTDIR ?? CDKTF_FOLDER);
} catch (error) {
  if (process.env.GVFX_STACK_TRACES) throw error;
  console.error(formatError(error));
  process.exitCode = 1;
}
