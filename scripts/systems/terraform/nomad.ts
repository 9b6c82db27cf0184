/** Queries Nomad during a deploy, using the deploy's own token and CA. */
import { existsSync } from "node:fs";
import { findMissingState } from "../../../constructs/state/missing-state";
import { readText } from "../../../contracts/text-file";
import type { Environment } from "../../../environments/schema";
import { formatFailedDeployment, findFailedDeployment, parseFailedJobs } from "../nomad/failed-deployments";
import { createCommandHints, buildTerraformCredentialEnv } from "../connect";
import { readStackOutputs } from "./state-outputs";
import { NomadApi } from "../nomad/api";
import { RunFailed } from "../run";

/** Returns advice if Terraform's output shows that Nomad's ACLs refused the token, and otherwise an empty string. */
export function explainNomadRefusal(stack: string, output: string): string {
  if (stack === "foundation" || !/\b403\s+\(Permission\s+denied\)/.test(output) || !/\bnomad_\w+\./.test(output))
    return "";
  return (
    "\nNomad refused the token. The deployer's covers jobs in the platform's namespace, and the variables that main.ts " +
    "declared when foundation was last deployed.\n" +
    "Fix: for a new variable, first run: gvfx deploy foundation. Otherwise, " +
    "use foundation's management-token. With local states and without NOMAD_TOKEN, gvfx chooses the token itself"
  );
}

const STATE_NOT_PERSISTED = "Error: Failed to persist state to backend";

/**
 * Returns a Nomad client with the stack's deploy token; undefined if the token or the CA is unavailable, in which case
 * only Terraform reports progress.
 */
export function connectToNomadWithDeployToken(env: Environment, stack: string): NomadApi | undefined {
  const token = { ...process.env, ...buildTerraformCredentialEnv(env, stack) }.NOMAD_TOKEN;
  const ca = findNomadCa(env);
  if (!token || !ca) return undefined;
  return new NomadApi({ addresses: [env.nomad.address], namespace: env.nomad.namespace, token, transport: { ca } });
}

function findNomadCa(env: Environment): string | undefined {
  const output = env.backend.kind === "local" ? readStackOutputs(env, "foundation")?.["nomad-ca"]?.value : undefined;
  if (typeof output === "string") return output;
  const file = [env.nomad.caFile, process.env.NOMAD_CACERT].find((path) => path && existsSync(path));
  return file && readText(file);
}

/**
 * Extends the error of a failed `terraform apply`. For a failed Nomad deployment, adds the cause, which the provider
 * omits. For a locked state, adds safe advice, because Terraform suggests only disabling the lock. For a state
 * that Terraform could not save, says what became of it.
 * @param began start of the apply in epoch milliseconds; older deployments are ignored
 */
export async function explainApplyError(
  env: Environment,
  stack: string,
  error: unknown,
  began: number,
): Promise<unknown> {
  if (!(error instanceof RunFailed)) return error;
  if (error.transcript.includes("Error acquiring the state lock"))
    return new Error(
      `${error.message}\nAnother Terraform run holds the state lock of ${stack}; the machine that runs it may be asleep.\n` +
        "Fix: let that run finish or interrupt it, then repeat this command. Do not disable the lock",
      { cause: error },
    );
  if (error.transcript.includes(STATE_NOT_PERSISTED)) {
    // Omit Terraform's own advice, which refers to a state that it printed, and that the supervisor has stored since.
    const outcome =
      findMissingState(env, stack)?.message ??
      `The apply stopped, but the state of ${stack} was recovered, with every change that it made.\nFix: free disk space, and repeat this command`;
    return new Error(`${error.message.split(STATE_NOT_PERSISTED)[0].trimEnd()}\n${outcome}`, { cause: error });
  }
  const refusal = explainNomadRefusal(stack, error.transcript);
  if (refusal) return new Error(error.message + refusal, { cause: error });
  const jobs = parseFailedJobs(error.transcript);
  const nomad = jobs.length > 0 ? connectToNomadWithDeployToken(env, stack) : undefined;
  if (!nomad) return error;
  const failures = await Promise.all(jobs.map((job) => findFailedDeployment(nomad, job, began).catch(() => undefined)));
  const reasons = failures.flatMap((failure) =>
    failure ? formatFailedDeployment(failure, createCommandHints(env).allocation) : [],
  );
  return reasons.length > 0 ? new Error(`${reasons.join("\n")}\n${error.message}`, { cause: error }) : error;
}
