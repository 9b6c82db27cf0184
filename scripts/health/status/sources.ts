/** The services that `gvfx status` queries. */
import { JOBS, listDeployedJobNames } from "../../../contracts/services";
import { Duration } from "../../../contracts/units";
import { shareInFlight } from "../../command/concurrency";
import { extendTransport, withTransport, type Connection } from "../../systems/connection";
import { ConsulClient } from "../../systems/consul/client";
import { NomadClient } from "../../systems/nomad/client";
import { VaultClient } from "../../systems/vault";
import { findWorkersWithoutLease } from "../../systems/legacy/connect";
import { createWorkerLeaseClients, buildLeaseCommandHints } from "../../worker/lease-access";
import type { PlatformStatusClients } from "./observation";

/** Options for a burst of reads. Nomad's jobs alone have more than a megabyte, because they contain their programs. */
const BURST_OPTIONS = { reuseConnections: true, compress: true } as const;

/**
 * Options for the requests of `gvfx status`. The timeouts are short, because the command waits for the slowest service,
 * and a healthy one on a tailnet responds sooner.
 */
export const STATUS_REQUEST_OPTIONS = {
  connectTimeout: Duration.seconds(2),
  responseTimeout: Duration.seconds(5),
  ...BURST_OPTIONS,
} as const;

/** Returns a connection on which the concurrent queries of one status share connections and identical reads. */
export function shareConnection(connection: Connection): Connection {
  return {
    ...withTransport(connection, BURST_OPTIONS),
    readAllocation: shareInFlight(connection.readAllocation, ({ address, port }, path) => `${address}:${port}${path}`),
  };
}

export function createPlatformStatusClients(connection: Connection): PlatformStatusClients {
  const { env } = connection;
  const { vault } = env;
  let nomad: NomadClient | undefined;
  return {
    // Use one client, which merges identical concurrent reads.
    nomad: () => (nomad ??= new NomadClient(extendTransport(connection.nomad("reader"), STATUS_REQUEST_OPTIONS))),
    consul() {
      const { addresses, token, transport } = connection.consul("anybody");
      return addresses.map((address) => new ConsulClient(address, { ...transport, ...STATUS_REQUEST_OPTIONS }, token));
    },
    // Create the Vault client without a token, because its health endpoint needs none.
    vault:
      vault &&
      (() => {
        const { vaultCa, vaultClient } = connection.credentials();
        return new VaultClient(vault.operatorAddress ?? vault.address, {
          ca: vaultCa,
          ...vaultClient,
          ...STATUS_REQUEST_OPTIONS,
        });
      }),
    lease: () => createWorkerLeaseClients(connection).sources,
    unleased: () => findWorkersWithoutLease(connection),
    gateways: env.nodes.map((node) => {
      try {
        const [url] = connection.urls("its gateway", [
          { name: node.name, address: node.tailnetAddress, port: env.ports.api },
        ]);
        return { node: node.name, url };
      } catch (error) {
        return { node: node.name, problem: (error as Error).message };
      }
    }),
    expected: {
      namespace: env.nomad.namespace,
      nomadServers: env.nodes.length + 1,
      nodes: env.nodes.map(({ name }) => name),
      ...(env.nomad.adopt && { otherClients: true }),
      jobs: listDeployedJobNames(env),
      consulServers: env.consul.servers.length,
      ...(env.rlServiceNode ? { together: [JOBS.rlService] } : {}),
    },
    leaseCommands: buildLeaseCommandHints(env),
  };
}
