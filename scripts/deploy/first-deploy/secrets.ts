/**
 * Collects the operator-supplied secrets before any machine is changed. The secret store may not exist yet, because the
 * foundation stack creates it.
 */
import { ProblemError } from "../../../contracts/problem";
import type { Environment } from "../../../environments/schema";
import { CommandInterrupted } from "../../command/errors";
import { gvfxInvocation } from "../../command/invocation";
import { createMissingSecretSupplier, type OperatorSuppliedSecrets } from "../../keys/secrets/init";
import { missingSecretsByJob, computeSecretsState, type SecretPathReadResult } from "../../keys/secrets/state";

/**
 * Prompts for each secret that a job requires and that is missing from both the secret store and `input`. Answers stay
 * in memory.
 * @param stored the store's content; empty before it exists
 * @returns `input` with the answers added, so that it needs no further prompt
 * @throws ProblemError that lists the secrets which are still missing
 */
export async function promptForMissingSecrets(
  env: Environment,
  stored: ReadonlyMap<string, SecretPathReadResult>,
  input: OperatorSuppliedSecrets,
): Promise<OperatorSuppliedSecrets> {
  const state = computeSecretsState(env, stored);
  // Validate the supplied secrets up front, so that a misspelled one in the dotenv file fails before the foundation
  // stack is deployed, even if gvfx could generate that secret.
  for (const one of state.secrets)
    if (one.state === "missing") await createMissingSecretSupplier(input)(one.secret, false);
  const required = missingSecretsByJob(state).flatMap(({ job, lacks }) => (job === "operator" ? [] : lacks));
  const wanted = new Set(
    required.flatMap((one) => (one.state === "missing" && one.secret.origin === "operator" ? [one.secret] : [])),
  );
  const values = new Map(input.values);
  for (const { field, purpose } of wanted) {
    if (values.has(field) || !input.prompt) continue;
    const answer = await input.prompt(`${field} (${purpose}):`).catch((error: Error) => {
      throw error.name === "ExitPromptError" ? new CommandInterrupted() : error;
    });
    if (answer.trim() !== "") values.set(field, answer.trim());
  }
  const missing = [...wanted].filter(({ field }) => !values.has(field));
  if (missing.length === 0) return { ...input, values, prompt: undefined };
  throw new ProblemError(
    "secrets-missing",
    { fields: missing.map(({ field }) => field) },
    [
      "jobs cannot start without these secrets, so nothing was deployed:",
      ...missing.map(({ field, purpose }) => `  ${field}: ${purpose}`),
      `Fix: write them as KEY=value lines to a file, such as a copy of the app's .env, and run ${gvfxInvocation(env.name)} deploy --dotenv FILE`,
    ].join("\n"),
  );
}
