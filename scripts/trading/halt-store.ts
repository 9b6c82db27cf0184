/**
 * Reads and writes the trading halt's record in Consul. A slow request is also sent to the next Consul server, because
 * a server's node may be down.
 */
import pRetry from "p-retry";
import { kvPaths } from "../../contracts/kv";
import { serviceName } from "../../contracts/services";
import { Duration } from "../../contracts/units";
import { formatHaltRecord, parseHaltRecord, type TradingHaltRecord } from "../../runtime/guardian/halt-record";
import { runHedgedAttempts } from "../command/hedge";
import type { Connection } from "../systems/connection";
import { ConsulKeyAccessDenied, ConsulCluster, type ConsulKvEntry } from "../systems/consul/cluster";

const HEDGE_AFTER = Duration.ms(300);
/** Timeout for updating the halt record. Long enough to cover a Consul leader election. */
const UPDATE_TIMEOUT = Duration.seconds(20);
const READ_TIMEOUT = Duration.seconds(8);
/**
 * Number of attempts to write the trading halt's record in Consul. A write can conflict with one by the watchdog job
 * (the guardian), or fail during a Consul leader election.
 */
const UPDATE_ATTEMPTS = 3;

export interface StoredHalt {
  readonly record: TradingHaltRecord | undefined;
  /** Whether the data migration has completed, so that legacy and Nomad share one database and kill switch. */
  readonly dataMoved: boolean;
}

export interface HaltStore {
  read(): Promise<StoredHalt>;
  /** Writes the record that `change` returns, with check-and-set. Writes nothing if `change` returns its argument. */
  update(change: (record: TradingHaltRecord | undefined) => TradingHaltRecord | undefined): Promise<StoredHalt>;
  /** Returns which deployment serves user traffic: "legacy" or "nomad". */
  readTraffic(): Promise<string | undefined>;
  /** Returns the tailnet addresses of the gateways whose health checks pass. */
  listHealthyGateways(): Promise<readonly string[]>;
}

export function createConsulHaltStore(connection: Pick<Connection, "env" | "consul">): HaltStore {
  const { tradingHalt, evidence, traffic } = kvPaths(connection.env.nomad.namespace);
  const server = (address: string, signal: AbortSignal): ConsulCluster => {
    const { token, transport } = connection.consul();
    return new ConsulCluster([address], token, { ...transport, signal });
  };
  const queryAnyServer = async <T>(
    query: (consul: ConsulCluster) => Promise<T>,
  ): Promise<{ address: string; value: T }> => {
    const deadline = AbortSignal.timeout(READ_TIMEOUT.milliseconds);
    const attempts = connection.consul().addresses.map((address) => async (signal: AbortSignal) => ({
      address,
      value: await query(server(address, AbortSignal.any([signal, deadline]))),
    }));
    return runHedgedAttempts(attempts, HEDGE_AFTER.milliseconds).catch(({ errors }: AggregateError) => {
      const denied = errors.find((error) => error instanceof ConsulKeyAccessDenied);
      if (denied) throw denied;
      throw deadline.aborted ? new Error(`no Consul server responded within ${READ_TIMEOUT}`) : errors[0];
    });
  };
  const read = async (): Promise<{ address: string; entry: ConsulKvEntry | undefined; stored: StoredHalt }> => {
    const { address, value } = await queryAnyServer((consul) =>
      Promise.all([consul.read(tradingHalt), consul.read(`${evidence}/data-move`)]),
    );
    const [entry, move] = value;
    return { address, entry, stored: { record: parseHaltRecord(entry?.value), dataMoved: move?.value === "pass" } };
  };
  return {
    read: async () => (await read()).stored,
    async update(change) {
      const deadline = AbortSignal.timeout(UPDATE_TIMEOUT.milliseconds);
      const updateOnce = async (): Promise<StoredHalt> => {
        const { address, entry, stored } = await read();
        const record = change(stored.record);
        if (!record || record === stored.record) return stored;
        if (await server(address, deadline).write(tradingHalt, formatHaltRecord(record), entry))
          return { ...stored, record };
        throw new Error(`another client keeps changing ${tradingHalt}`);
      };
      // With `signal`, pRetry would report a failure for an update that succeeded as the deadline passed.
      return pRetry(updateOnce, { retries: UPDATE_ATTEMPTS - 1, minTimeout: 0, shouldRetry: () => !deadline.aborted });
    },
    readTraffic: async () => (await queryAnyServer((consul) => consul.read(traffic))).value?.value,
    async listHealthyGateways() {
      const { value } = await queryAnyServer((consul) =>
        consul.serviceInstances(serviceName("api"), "the gateways' health", { passing: true }),
      );
      return value.map(({ Service, Node }) => Service.Address || Node.Address);
    },
  };
}
