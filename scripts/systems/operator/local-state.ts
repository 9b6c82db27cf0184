/** Tokens and the CA from Terraform states on this machine, so that an operator need not export them. */
import type { Environment } from "../../../environments/schema";
import { readStackOutputs } from "../terraform/state-outputs";

/**
 * Returns a string output from a stack's local state; undefined if the state is remote, or the stack is not deployed.
 */
export function readLocalStackOutput(env: Environment, stack: string, name: string): string | undefined {
  const value = env.backend.kind === "local" ? readStackOutputs(env, stack)?.[name]?.value : undefined;
  return typeof value === "string" ? value : undefined;
}
