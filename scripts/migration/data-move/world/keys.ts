/** The cutover's keys in Consul: who runs the worker, where users land, the trading halt, and the evidence of this gate. */
import type { KvPaths } from "../../../../contracts/kv";
import { findHalt, parseRecord } from "../../../../runtime/guardian/halt-record.mjs";
import { AccessDenied, ConsulCluster } from "../../../systems/consul/cluster";
import type { TransportOptions } from "../../../systems/http";
import { findUnwritableKeys } from "../../key-rights";
import type { Evidence, Keys } from "../world";

/** As constructs/cutover/evidence.ts names it. */
export const GATE = "data-move";

/** @param addresses of several servers, or one; each request goes to the first that answers */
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
        // A cluster that an earlier release deployed grants no access to the key, and has no halts.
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
    // Both or neither: a verdict must not stand beside another move's record.
    setEvidence: ({ verdict, record }) => kv.writeAll(paths.evidence, { [GATE]: verdict, [`${GATE}.record`]: record }),
  };
}
