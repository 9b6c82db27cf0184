/** Tests a Consul token's write permission without changing any key. */
import type { ConsulCluster } from "../scripts/systems/consul/cluster";
import { UnexpectedResponse } from "../scripts/systems/http";
import { isDryRun } from "../scripts/command/write-guard";

/**
 * A modify index that no key has, so a check-and-set with it never writes. Consul checks the token's permission before
 * the index.
 */
const IMPOSSIBLE_INDEX = Number.MAX_SAFE_INTEGER;

/**
 * Returns the keys that the token may not write.
 * @throws Error if a request fails for any reason other than a 403
 */
export async function findUnwritableConsulKeys(
  kv: Pick<ConsulCluster, "compareAndSet" | "mayWrite">,
  keys: readonly string[],
): Promise<string[]> {
  // Even a check-and-set that cannot apply enters Consul's Raft log, so a dry run queries the authorizer instead.
  if (isDryRun()) {
    const allowed = await Promise.all(keys.map((key) => kv.mayWrite(key)));
    return keys.filter((_, index) => allowed[index] === false);
  }
  const denied: string[] = [];
  for (const key of keys)
    await kv.compareAndSet(key, "", IMPOSSIBLE_INDEX).catch((error: unknown) => {
      if (!(error instanceof UnexpectedResponse) || error.status !== 403) throw error;
      denied.push(key);
    });
  return denied;
}
