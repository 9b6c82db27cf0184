/** Jobs that would wait for a secret which the secret store does not have: their deployment could only fail, minutes later. */
import { needsOf, readPaths, stateOf, type AtPath } from "../keys/secrets/state";
import type { Connection } from "../systems/connection";
import { MissingCredential } from "../systems/credentials";

/**
 * @param jobs that are about to be deployed
 * @returns a sentence a job; none where no valid token for the store is at hand
 */
export async function lackedSecrets(connection: Connection, jobs: readonly string[]): Promise<string[]> {
  const paths = jobs.length === 0 ? undefined : await readPathsIfCredentialed(connection);
  if (!paths) return [];
  return needsOf(stateOf(connection.env, paths)).flatMap(({ job, lacks }) => {
    const fields = lacks.flatMap(({ secret, state }) => (state === "missing" ? [secret.field] : []));
    return jobs.includes(job) && fields.length > 0 ? [`${job} lacks ${fields.join(", ")}`] : [];
  });
}

/** These stacks deploy without a token for the store, so an expired ~/.vault-token must not stop them. */
async function readPathsIfCredentialed(connection: Connection): Promise<ReadonlyMap<string, AtPath> | undefined> {
  try {
    return await readPaths(connection.secrets("read secrets"));
  } catch (error) {
    if (error instanceof MissingCredential) return undefined;
    throw error;
  }
}
