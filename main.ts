/**
 * The entry point for cdktf. It synthesizes the four stacks of the environment that GVFX_ENV names:
 * foundation, data-plane, app and cutover. stacks/platform.ts declares them and their dependencies.
 */
import { requireExistingState } from "./constructs/state/former-states";
import { formatError } from "./environments/errors";
import { loadEnvironment } from "./environments/load";
import { CDKTF_FOLDER } from "./environments/output";
import { declareStacks } from "./stacks/platform";
import { synthesizeInPlace } from "./synth";

try {
  const environment = loadEnvironment(process.env.GVFX_ENV);
  // Check for missing Terraform state now, because cdktf initializes and deploys right after the synth.
  requireExistingState(environment);
  synthesizeInPlace(environment, process.env.CDKTF_OUTDIR ?? CDKTF_FOLDER, declareStacks);
} catch (error) {
  if (process.env.GVFX_STACK_TRACES) throw error;
  console.error(formatError(error));
  process.exitCode = 1;
}
