/** Tests a Consul token's write permission without changing any key. */
import type { ConsulCluster } from "../systems/consul/cluster";
import { UnexpectedResponse } from "../systems/http";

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
  kv: Pick<ConsulCluster, "compareAndSet">,
  keys: readonly string[],
): Promise<string[]> {
  const denied: string[] = [];
  for (const key of keys)
    await kv.compareAndSet(key, "", IMPOSSIBLE_INDEX).catch((error: unknown) => {
      if (!(error instanceof UnexpectedResponse) || error.status !== 403) throw error;
      denied.push(key);
    });
  return denied;
}
