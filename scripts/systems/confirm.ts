/** Requires the environment's name as confirmation of a disruptive command. */
import type { Environment } from "../../environments/schema";
import { isDisposableEnvironment } from "./connect";

/**
 * Requires `--confirm <environment name>`, except in a lab.
 * @param what the command's effect on the environment, for the error message
 * @param inLab the equivalent command for rehearsing in the lab
 * @throws Error when the confirmation is missing
 */
export function requireConfirmation(env: Environment, confirm: string | undefined, what: string, inLab: string): void {
  if (!isDisposableEnvironment(env) && confirm !== env.name)
    throw new Error(`this ${what}.\nFix: add --confirm ${env.name}, or rehearse in the lab: ${inLab}`);
}
