/** Requires the environment's name as confirmation of a disruptive command. */
import type { Environment } from "../../environments/schema";
import { findMissingConfirmation } from "../command/confirm";
import { isDisposableEnvironment, SANDBOX } from "../../environments/sandbox";
import { gvfxInvocation } from "../../environments/invocation";

/**
 * Requires `--confirm <environment name>`, except in a sandbox, where it must only not name another environment.
 * @param what the command's effect on the environment, for the error message
 * @param command the command's arguments, to suggest a rehearsal
 * @throws Error when the confirmation is missing
 */
export function requireConfirmation(
  env: Environment,
  confirm: string | undefined,
  what: string,
  command: string,
): void {
  if (isDisposableEnvironment(env) && confirm === undefined) return;
  const rehearsal = SANDBOX && `, or rehearse in the ${SANDBOX.name}: ${gvfxInvocation(SANDBOX.name)} ${command}`;
  const fix = `add --confirm ${env.name}${rehearsal ?? ""}`;
  const refusal = findMissingConfirmation(env.name, confirm, `this ${what}.`, fix);
  if (refusal) throw new Error(refusal);
}
