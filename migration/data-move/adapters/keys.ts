/**
 * Accesses the Consul keys that a data move uses: the worker's owner, the traffic switch, the trading halt, and the
 * move's result.
 */
import type { KvPaths } from "../../../contracts/kv";
import { findActiveHalt, formatHaltRecord, parseHaltRecord } from "../../../runtime/guardian/halt-record";
import { ConsulCluster } from "../../../scripts/systems/consul/cluster";
import type { TransportOptions } from "../../../scripts/systems/http";
import { findUnwritableConsulKeys } from "../../key-permissions";
import type { DataMoveVerdictAndReport, DataMoveConsulClient } from "../clients";

/** Name under which the data move's verdict is stored in Consul. Must match constructs/cutover/evidence.ts. */
const DATA_MOVE_GATE = "data-move";

/**
 * Creates a client for the data move's Consul keys.
 * @param addresses one or more Consul servers; each request goes to the first that responds
 */
export function createDataMoveConsulClient(
  addresses: readonly string[],
  token: string,
  paths: Pick<KvPaths, "workerOwner" | "traffic" | "tradingHalt" | "evidence">,
  transport: TransportOptions = {},
): Omit<DataMoveConsulClient, "hold" | "end"> {
  const [verdictKey, recordKey] = [`${paths.evidence}/${DATA_MOVE_GATE}`, `${paths.evidence}/${DATA_MOVE_GATE}.record`];
  const kv = new ConsulCluster(addresses, token, transport);
  const read = async (key: string): Promise<string | undefined> => (await kv.read(key))?.value;
  return {
    async owners() {
      const [worker, traffic] = await Promise.all([read(paths.workerOwner), read(paths.traffic)]);
      return { worker, traffic };
    },
    halt: async () => findActiveHalt(parseHaltRecord(await read(paths.tradingHalt)), []),
    async setHalt(wanted) {
      const entry = await kv.read(paths.tradingHalt);
      const active = findActiveHalt(parseHaltRecord(entry?.value), []);
      if (active) return active;
      if (await kv.write(paths.tradingHalt, formatHaltRecord({ state: "halted", ...wanted }), entry)) return wanted;
      throw new Error(`another client has just changed ${paths.tradingHalt}. Fix: repeat this command`);
    },
    async evidence(): Promise<DataMoveVerdictAndReport> {
      const [verdict, record] = await Promise.all([read(verdictKey), read(recordKey)]);
      return { verdict, record };
    },
    unwritable: () => findUnwritableConsulKeys(kv, [verdictKey, recordKey]),
    // Write the verdict and the JSON report to Consul atomically, so that they always belong to the same data move.
    setEvidence: ({ verdict, record }) =>
      kv.writeAll(paths.evidence, { [DATA_MOVE_GATE]: verdict, [`${DATA_MOVE_GATE}.record`]: record }),
  };
}
