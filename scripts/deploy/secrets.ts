/** Jobs that would wait for a secret which Vault does not have: their deployment could only fail, minutes later. */
import { needsOf, readPaths, stateOf } from "../keys/secrets/state";
import { ifCredentialed, type Connection } from "../systems/connection";

/**
 * @param jobs that are about to be deployed
 * @returns a sentence a job; none where no token for Vault is at hand
 */
export async function lackedSecrets(connection: Connection, jobs: readonly string[]): Promise<string[]> {
  const vault = jobs.length === 0 ? undefined : ifCredentialed(() => connection.vault("read secrets"));
  if (!vault) return [];
  return needsOf(stateOf(connection.env, await readPaths(connection.env, vault))).flatMap(({ job, lacks }) => {
    const fields = lacks.flatMap(({ secret, state }) => (state === "missing" ? [secret.field] : []));
    return jobs.includes(job) && fields.length > 0 ? [`${job} lacks ${fields.join(", ")}`] : [];
  });
}
