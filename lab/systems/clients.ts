/** Creates clients for the lab's Nomad and Consul, using each machine's published loopback port. */
import type { Environment } from "../../environments/schema";
import { CLUSTER_PORTS } from "../../contracts/services";
import { Duration } from "../../contracts/units";
import { ConsulClient } from "../../scripts/systems/consul/client";
import type { LabEndpointsAndCredentials } from "./credentials";
import { listLabMachines, filterNomadServers, findPublishedPortAddress, type LabMachineDefinition } from "./machines";
import { NomadClient } from "../../scripts/systems/nomad/client";
import type { Lab } from "../environments/schema";

/**
 * Response timeout. Short, because the lab is local: a server that takes longer is paused or partitioned, and is
 * reported as such.
 */
const RESPONSE_TIMEOUT = Duration.seconds(6);
const CONNECT_TIMEOUT = Duration.seconds(3);

interface LabClients {
  /** The Nomad client; undefined until the foundation stack is deployed. */
  readonly nomad: NomadClient | undefined;
  /** A client for each Consul server, by machine name. */
  readonly consul: ReadonlyMap<string, { readonly address: string; readonly client: ConsulClient }>;
}

export function createLabClients(env: Environment, lab: Lab, access: LabEndpointsAndCredentials): LabClients {
  const machines = listLabMachines(env, lab);
  const limits = { connectTimeout: CONNECT_TIMEOUT, responseTimeout: RESPONSE_TIMEOUT };
  const consul = machines
    .filter(({ role }) => role === "consul")
    .flatMap((machine) => {
      const address = findPublishedPortAddress(machine, CLUSTER_PORTS.consulHttps);
      return address
        ? [
            [
              machine.name,
              {
                address: `https://${address}`,
                client: new ConsulClient(
                  `https://${address}`,
                  { ca: access.consul.caPem, ...limits },
                  access.consul.token,
                ),
              },
            ] as const,
          ]
        : [];
    });
  return {
    nomad:
      access.nomad &&
      new NomadClient({
        addresses: listLabNomadApiUrls(machines),
        namespace: env.nomad.namespace,
        token: access.nomad.token,
        transport: { ca: access.nomad.caPem, ...limits },
      }),
    consul: new Map(consul),
  };
}

/** Returns the API URL of every Nomad server whose port is published. */
export function listLabNomadApiUrls(machines: readonly LabMachineDefinition[]): string[] {
  return filterNomadServers(machines)
    .flatMap((machine) => findPublishedPortAddress(machine, CLUSTER_PORTS.nomadHttp) ?? [])
    .map((address) => `https://${address}`);
}
