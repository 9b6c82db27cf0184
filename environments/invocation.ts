/** The gvfx command line that a message suggests for an environment. */
import { quoteIfNeeded } from "../contracts/shell";
import { DEFAULT_ENVIRONMENT, getGvfxEnvValue } from "./load";
import { RUNS_IN_SOURCE_CHECKOUT } from "./source-root";

/** The command that runs gvfx, from a checkout or as an installed package, without the GVFX_ENV prefix. */
export const GVFX_BASE_COMMAND = RUNS_IN_SOURCE_CHECKOUT ? "npm run gvfx --" : "npx gvfx";

/** Returns the command that runs gvfx for the named environment, for example "GVFX_ENV=staging npm run gvfx --". */
export function gvfxInvocation(name: string): string {
  const selector = getGvfxEnvValue(name);
  return selector === DEFAULT_ENVIRONMENT
    ? GVFX_BASE_COMMAND
    : `GVFX_ENV=${quoteIfNeeded(selector)} ${GVFX_BASE_COMMAND}`;
}
