/** Clients of the lab's Nomad and Consul, by the port that each machine has on loopback. */
import type { Environment, Lab } from "../../../environments/schema";
import { CLUSTER_PORTS } from "../../../contracts/services";
import { Duration } from "../../../contracts/units";
import { ConsulClient } from "../consul/client";
import type { LabAccess } from "./credentials";
import { labMachines, nomadServers, publishedAddress, type Machine } from "./machines";
import { NomadClient } from "../nomad/client";

/** Everything is on this machine: a server that takes longer is paused or cut off, and is reported so. */
const RESPONSE_TIMEOUT = Duration.seconds(6);
const CONNECT_TIMEOUT = Duration.seconds(3);

export interface LabClients {
  /** Undefined until foundation is deployed. */
  readonly nomad: NomadClient | undefined;
  /** By machine. */
  readonly consul: ReadonlyMap<string, { readonly address: string; readonly client: ConsulClient }>;
}

export function labClients(env: Environment, lab: Lab, access: LabAccess): LabClients {
  const machines = labMachines(env, lab);
  const limits = { connectTimeout: CONNECT_TIMEOUT, responseTimeout: RESPONSE_TIMEOUT };
  const consul = machines
    .filter(({ role }) => role === "consul")
    .flatMap((machine) => {
      const address = publishedAddress(machine, CLUSTER_PORTS.consulHttps);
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
        addresses: nomadAddresses(machines),
        namespace: env.nomad.namespace,
        token: access.nomad.token,
        transport: { ca: access.nomad.caPem, ...limits },
      }),
    consul: new Map(consul),
  };
}

/** The API of every server that is published. */
export function nomadAddresses(machines: readonly Machine[]): string[] {
  return nomadServers(machines)
    .flatMap((machine) => publishedAddress(machine, CLUSTER_PORTS.nomadHttp) ?? [])
    .map((address) => `https://${address}`);
}
