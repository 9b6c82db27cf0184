/**
 * Finds jobs whose secrets are missing from the secret store. Their deployment would otherwise wait for minutes and
 * then fail.
 */
import {
  missingSecretsByJob,
  readSecretPaths,
  computeSecretsState,
  type SecretPathReadResult,
} from "../keys/secrets/state";
import type { Connection } from "../systems/connection";
import { MissingCredential } from "../systems/credentials";

/**
 * Describes the missing secrets, one sentence per job. Returns nothing if there is no valid token for the secret store.
 * @param jobs the jobs that are about to be deployed
 */
export async function describeMissingSecrets(connection: Connection, jobs: readonly string[]): Promise<string[]> {
  const paths = jobs.length === 0 ? undefined : await readPathsIfCredentialed(connection);
  if (!paths) return [];
  const stored = computeSecretsState(connection.env, paths);
  return missingSecretsByJob(stored).flatMap(({ job, lacks, without }) => {
    // With Vault, even an optional secret blocks its job if the secret's Vault path does not exist, because the job's
    // template waits for that path.
    const awaited = without.filter(({ secret }) => connection.env.vault && stored.missingPaths.includes(secret.path));
    const fields = [...lacks, ...awaited].flatMap(({ secret, state }) => (state === "missing" ? [secret.field] : []));
    return jobs.includes(job) && fields.length > 0 ? [`${job} lacks ${fields.join(", ")}`] : [];
  });
}

/**
 * Reads the secret store, or returns undefined without a valid token. Deploying jobs does not need the secret store's
 * token, so an expired ~/.vault-token must not block the deploy.
 */
async function readPathsIfCredentialed(
  connection: Connection,
): Promise<ReadonlyMap<string, SecretPathReadResult> | undefined> {
  try {
    return await readSecretPaths(connection.secrets("read secrets"), connection.env);
  } catch (error) {
    if (error instanceof MissingCredential) return undefined;
    throw error;
  }
}
