/** Proves a Consul token's right to write, without writing. */
import type { ConsulCluster } from "../systems/consul/cluster";
import { UnexpectedResponse } from "../systems/http";

/** No key has it. Consul checks the token first, and the index after that. */
const IMPOSSIBLE_INDEX = Number.MAX_SAFE_INTEGER;

/** @returns the keys that the token may not write @throws Error when Consul does not say */
export async function findUnwritableKeys(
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
