/**
 * Accesses the Consul keys that a data move uses: the worker's owner, the traffic switch, the trading halt, and the
 * move's evidence.
 */
import type { KvPaths } from "../../../../contracts/kv";
import { findHalt, parseRecord } from "../../../../runtime/guardian/halt-record";
import { AccessDenied, ConsulCluster } from "../../../systems/consul/cluster";
import type { TransportOptions } from "../../../systems/http";
import { findUnwritableKeys } from "../../key-rights";
import type { Evidence, Keys } from "../world";

/** Name of the data move's gate. Must match constructs/cutover/evidence.ts. */
export const GATE = "data-move";

/**
 * Creates a client for the data move's Consul keys.
 * @param addresses one or more Consul servers; each request goes to the first that responds
 */
export function consulKeys(
  addresses: readonly string[],
  token: string,
  paths: Pick<KvPaths, "workerOwner" | "traffic" | "tradingHalt" | "evidence">,
  transport: TransportOptions = {},
): Omit<Keys, "hold" | "end"> {
  const [verdictKey, recordKey] = [`${paths.evidence}/${GATE}`, `${paths.evidence}/${GATE}.record`];
  const kv = new ConsulCluster(addresses, token, transport);
  const read = async (key: string): Promise<string | undefined> => (await kv.read(key))?.value;
  return {
    async owners() {
      const [worker, traffic] = await Promise.all([read(paths.workerOwner), read(paths.traffic)]);
      return { worker, traffic };
    },
    async halt() {
      const value = await read(paths.tradingHalt).catch((error: unknown) => {
        // A cluster deployed by an earlier release denies access to this key, and does not support trading halts.
        if (!(error instanceof AccessDenied)) throw error;
        return undefined;
      });
      return findHalt(parseRecord(value), []);
    },
    async evidence(): Promise<Evidence> {
      const [verdict, record] = await Promise.all([read(verdictKey), read(recordKey)]);
      return { verdict, record };
    },
    unwritable: () => findUnwritableKeys(kv, [verdictKey, recordKey]),
    // Write both keys atomically, so that a verdict is never paired with another move's record.
    setEvidence: ({ verdict, record }) => kv.writeAll(paths.evidence, { [GATE]: verdict, [`${GATE}.record`]: record }),
  };
}
