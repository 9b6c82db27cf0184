/** Composition root: environment -> stacks; nothing else. GVFX_ENV is read here and in the CLI's entry. */
import { formatError } from "./environments/errors";
import { loadEnvironment } from "./environments/load";
import { CDKTF_FOLDER } from "./environments/output";
import { requireExistingState } from "./scripts/systems/terraform/former-states";
import { synthesizeInPlace } from "./synth";

// cdktf takes a stack trace for every token, a tenth of synth; GVFX_STACK_TRACES=1 keeps them.
if (!process.env.GVFX_STACK_TRACES) Error.captureStackTrace = () => undefined;

try {
  const environment = loadEnvironment(process.env.GVFX_ENV);
  // cdktf initializes and deploys right after this.
  requireExistingState(environment);
  synthesizeInPlace(environment, process.env.CDKTF_OUTDIR ?? CDKTF_FOLDER);
} catch (error) {
  if (process.env.GVFX_STACK_TRACES) throw error;
  console.error(formatError(error));
  process.exitCode = 1;
}
