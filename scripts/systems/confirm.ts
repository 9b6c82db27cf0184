/** Requires the environment's name as confirmation of a disruptive command. */
import type { Environment } from "../../environments/schema";
import { isDisposable } from "./connect";

/**
 * @param what this command does to the environment
 * @param inLab the same where nobody is disturbed
 * @throws Error unless it is a lab, or was named
 */
export function requireConfirmation(env: Environment, confirm: string | undefined, what: string, inLab: string): void {
  if (!isDisposable(env) && confirm !== env.name)
    throw new Error(`this ${what}.\nFix: add --confirm ${env.name}, or rehearse in the lab: ${inLab}`);
}
