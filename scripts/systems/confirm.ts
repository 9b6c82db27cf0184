/** Requires the environment's name as confirmation of a disruptive command. */
import type { Environment } from "../../environments/schema";
import { findMissingConfirmation } from "../command/confirm";
import { isDisposableEnvironment } from "./connect";

/**
 * Requires `--confirm <environment name>`, except in a lab, where it must only not name another environment.
 * @param what the command's effect on the environment, for the error message
 * @param inLab the equivalent command for rehearsing in the lab
 * @throws Error when the confirmation is missing
 */
export function requireConfirmation(env: Environment, confirm: string | undefined, what: string, inLab: string): void {
  if (isDisposableEnvironment(env) && confirm === undefined) return;
  const fix = `add --confirm ${env.name}, or rehearse in the lab: ${inLab}`;
  const refusal = findMissingConfirmation(env.name, confirm, `this ${what}.`, fix);
  if (refusal) throw new Error(refusal);
}
