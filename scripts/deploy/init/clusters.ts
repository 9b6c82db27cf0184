/** Builds the environment's `consul` and `nomad` sections from the Consul and Nomad agents found on the nodes. */
import { isTailnetAddress } from "../../../contracts/ip-range";
import { CLUSTER_PORTS } from "../../../contracts/services";
import type { EnvironmentFile } from "../../../environments/schema";
import { machineName } from "../../../environments/schema/fields";
import { Size } from "../../../contracts/units";
import { DEFAULT_RESERVED_RESOURCES } from "../../../environments/schema/defaults";
import { UserError } from "../../command/errors";
import type { ConsulAgent, NodeFacts, NomadAgent } from "../../systems/node-agents";
import { findDevicesByNameOrAddress } from "./devices";
import type { TailscaleStatusDevice, DiscoveredTailnet } from "./tailnet";

export interface DiscoveredNode extends NodeFacts {
  readonly device: TailscaleStatusDevice;
}

/**
 * Returns the node's name for the environment file: its Consul node name if it has one, otherwise its tailnet name. The
 * Consul name comes first because the worker's lease is a Consul session bound to that name.
 */
export function chooseNodeName({ consul, device }: DiscoveredNode): string {
  return machineName("").safeParse(consul?.Config.NodeName).data ?? device.name;
}

/**
 * Returns the value of a setting that must be the same on all nodes.
 * @throws UserError if the nodes' values differ, because the environment file can hold only one
 */
export function requireSameValueOnNodes<T>(what: string, values: readonly (readonly [node: string, value: T])[]): T {
  if (new Set(values.map(([, value]) => value)).size === 1) return values[0][1];
  throw new UserError(
    `The machines differ in ${what}: ${values.map(([node, value]) => `${node} has ${value}`).join(", ")}. An environment needs the same value on all machines.\n` +
      "Fix: make them agree, or choose other machines",
  );
}

/**
 * Returns the Consul servers' tailnet addresses, or undefined if no agent was found or a server has no known tailnet
 * address.
 */
export function findConsulServers(nodes: readonly DiscoveredNode[]): string[] | undefined {
  const peers = [...new Set(nodes.flatMap(({ consul }) => consul?.peers ?? []))];
  const servers = peers.map((peer) => nodes.find(({ consul }) => consul?.Member.Addr === peer)?.device.address ?? peer);
  return servers.length > 0 && servers.every(isTailnetAddress) ? servers.sort() : undefined;
}

/**
 * Builds the environment's `consul` section.
 * @param agents every Consul agent that was queried, including those on the nodes
 */
export function buildEnvironmentConsulConfig(
  nodes: readonly DiscoveredNode[],
  servers: readonly string[],
  agents: readonly ConsulAgent[],
): NonNullable<EnvironmentFile["consul"]> {
  const common = (what: string, read: (agent: ConsulAgent) => string): string =>
    requireSameValueOnNodes(
      `Consul's ${what}`,
      agents.map((agent) => [agent.Config.NodeName, read(agent)]),
    );
  const datacenter = common("datacenter", ({ Config }) => Config.Datacenter);
  const domain = common("domain", ({ DebugConfig }) => DebugConfig.DNSDomain.replace(/\.$/, ""));
  common("servers", ({ peers }) => peers.toSorted().join(" "));
  const existingAgents = nodes.filter(({ consul, device }) => consul && !servers.includes(device.address));
  // Connect to Consul over TLS only if the foundation stack must install a Consul agent, or the Consul servers run on
  // other machines. Otherwise the platform uses the nodes' existing agents, which must serve plain HTTP.
  const selfContained = nodes.every(({ consul }) => consul) && nodes.some(({ consul }) => consul?.Config.Server);
  const server = agents.find(({ Config }) => Config.Server)?.DebugConfig;
  const tls = !selfContained && server !== undefined && server.HTTPSPort > 0;
  return {
    address: tls ? `https://${servers[0]}:${server.HTTPSPort}` : undefined,
    servers: [...servers],
    existingAgents: existingAgents.length > 0 ? existingAgents.map(chooseNodeName) : undefined,
    datacenter,
    domain,
    autoEncrypt: (tls && server.AutoEncryptAllowTLS) || undefined,
  };
}

/** Lists the changes that the operator must make in Consul. `gvfx doctor` prints the exact settings. */
export function listRequiredConsulChanges(nodes: readonly DiscoveredNode[], agents: readonly ConsulAgent[]): string[] {
  const open = agents.filter(
    ({ DebugConfig }) => !DebugConfig.ACLsEnabled || DebugConfig.ACLResolverSettings.ACLDefaultPolicy !== "deny",
  );
  return [
    ...(open.length > 0
      ? [`Consul needs ACLs with default deny on ${open.map(({ Config }) => Config.NodeName).join(", ")}.`]
      : []),
    ...nodes.flatMap((node) => {
      const [own, found] = [chooseNodeName(node), node.consul?.Config.NodeName];
      if (found === undefined)
        return [
          `${own} has no Consul agent. Foundation installs one, which joins on port ${CLUSTER_PORTS.consulSerfLan} with the key in consul.gossipKeyFile.`,
        ];
      return found === own
        ? []
        : [
            `Consul's node name "${found}" has characters other than letters, digits, dots, dashes and underscores; its node_name must become "${own}".`,
          ];
    }),
  ];
}

type NomadNode = DiscoveredNode & { readonly nomad: NomadAgent };

export function selectNodesRunningNomad(nodes: readonly DiscoveredNode[]): NomadNode[] {
  return nodes.filter((node): node is NomadNode => node.nomad !== undefined);
}

/** Returns the CPU, memory and disk that the node's Nomad client reserves, where above the defaults; else undefined. */
export function findNomadReservationsAboveDefaults({
  nomad,
}: DiscoveredNode): { cpuMhz?: number; memory?: string; disk?: string } | undefined {
  const { CPU = 0, MemoryMB = 0, DiskMB = 0 } = nomad?.Client?.Reserved ?? {};
  const larger = (mib: number, usual: string): string | undefined =>
    mib > Size.parse(usual).mib ? `${mib}MiB` : undefined;
  const reserved = {
    cpuMhz: CPU > DEFAULT_RESERVED_RESOURCES.cpuMhz ? CPU : undefined,
    memory: larger(MemoryMB, DEFAULT_RESERVED_RESOURCES.memory),
    disk: larger(DiskMB, DEFAULT_RESERVED_RESOURCES.disk),
  };
  return Object.values(reserved).some(Boolean) ? reserved : undefined;
}

interface DiscoveredNomadCluster {
  readonly region: string;
  readonly datacenter: string;
  readonly dataDir: string;
  /** Tailnet addresses of the Nomad clients other than the platform's nodes. */
  readonly clients: readonly string[];
  /** Names of the other Nomad clients that match no tailnet device. */
  readonly unmatched: readonly string[];
}

/** Summarizes the Nomad cluster that already runs on the nodes. Returns undefined if no node runs Nomad. */
export function findNomadCluster(
  nodes: readonly DiscoveredNode[],
  tailnet: DiscoveredTailnet,
): DiscoveredNomadCluster | undefined {
  const found = selectNodesRunningNomad(nodes);
  if (found.length === 0) return undefined;
  const common = (what: string, key: "Region" | "DataDir"): string =>
    requireSameValueOnNodes(
      `Nomad's ${what}`,
      found.map(({ device, nomad }) => [device.name, nomad[key]]),
    );
  const others = found[0].nomad.clients
    .filter(({ Name }) => !found.some(({ nomad, device }) => Name === (nomad.NodeName || device.hostName)))
    .map(({ Name, Address }) => {
      const devices = findDevicesByNameOrAddress(tailnet, Name.replace(/\.local$/, "")).filter(
        ({ expired, shared }) => !expired && !shared,
      );
      return {
        Name,
        address: isTailnetAddress(Address) ? Address : devices.length === 1 ? devices[0].address : undefined,
      };
    })
    .filter(({ address }) => !nodes.some(({ device }) => device.address === address));
  return {
    region: common("region", "Region"),
    // Prefer an app node's datacenter, because the witness (the quorum-only server) runs no jobs. App nodes come first
    // in `found`.
    datacenter: found[0].nomad.Datacenter,
    dataDir: common("data directory", "DataDir"),
    clients: [...new Set(others.flatMap(({ address }) => address ?? []))].sort(),
    unmatched: others.filter(({ address }) => !address).map(({ Name }) => Name),
  };
}
