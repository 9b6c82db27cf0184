/** Lists the packets that a node's firewall must accept, including those of bridges that the first deploy creates. */
import { listServicePorts } from "../../../../contracts/fixed-ports";
import { CLUSTER_PORTS, EGRESS_NETWORK, NOMAD_DYNAMIC_PORTS } from "../../../../contracts/services";
import type { Environment } from "../../../../environments/schema";
import { requiredPorts } from "../checks/node-ports";
import type { NodeFacts } from "../probe/facts";
import type { ProbedNode } from "../probe/plan";
import type { SimulatedPacket } from "./rules";

/**
 * The Docker bridges that the platform's tasks use, each with a sample container address from Docker's default pools.
 */
export const EXAMPLE_CONTAINER_IP_BY_BRIDGE: Readonly<Record<string, string>> = {
  docker0: "172.17.0.2",
  [EGRESS_NETWORK]: "172.18.0.2",
};
/** Ports of the node's Consul and Nomad agents that tasks use: DNS, Consul's API, and Nomad's API for metrics. */
const AGENT_PORTS_FOR_TASKS: readonly number[] = [CLUSTER_PORTS.dns, CLUSTER_PORTS.consulHttp, CLUSTER_PORTS.nomadHttp];
/** A sample destination that represents the exchange and every other internet service. */
const INTERNET = { protocol: "tcp", port: 443, destination: "203.0.113.1" } as const;
const EPHEMERAL_PORT = 49_152;

type Service = Pick<SimulatedPacket, "protocol" | "port">;
const tcp = (port: number): Service => ({ protocol: "tcp", port });

export function listPacketsFirewallMustAccept(
  env: Environment,
  node: ProbedNode,
  { interfaces, uplink = "eth0" }: Pick<NodeFacts, "interfaces" | "uplink">,
): SimulatedPacket[] {
  const { address } = node;
  const tailnet = interfaces.get(address) ?? "tailscale0";
  const peers = [...env.nodes, env.witness].flatMap(({ tailnetAddress }) =>
    tailnetAddress && tailnetAddress !== address ? [{ source: tailnetAddress, inInterface: tailnet }] : [],
  );
  const uses = requiredPorts(env, node);
  const agents = [
    ...uses.filter((use) => !use.published).map(({ protocol, port }) => ({ protocol, port })),
    ...(env.consul.servers.includes(address) ? [tcp(CLUSTER_PORTS.consulRpc)] : []),
  ];
  const toAgents = peers.flatMap((peer) => agents.map((agent) => ({ ...peer, ...agent, destination: address })));
  const exits = env.egress?.exitNodes;
  if (node.role === "witness") {
    const isExit = exits?.some((exit) => exit === "witness" || exit === address);
    return withReplies([
      ...toAgents,
      ...(isExit ? peers : []).map((p) => ({ ...p, ...INTERNET, outInterface: uplink })),
    ]);
  }

  const published = [
    ...uses.filter((use) => use.published).map(({ port }) => port),
    ...Object.values(NOMAD_DYNAMIC_PORTS),
  ].map(tcp);
  const containers = Object.keys(EXAMPLE_CONTAINER_IP_BY_BRIDGE)
    .filter((bridge) => bridge !== EGRESS_NETWORK || exits)
    .map((bridge) => ({ source: containerAddress(bridge, interfaces), inInterface: bridge }));
  // A container reaches a published port on its own node via docker-proxy (input hook) or, in newer Docker versions,
  // via DNAT (forward hook). Require the firewall to allow both paths, so that a Docker upgrade breaks nothing.
  const toOwnNode = containers.flatMap((container) =>
    [...agents.filter(({ port }) => AGENT_PORTS_FOR_TASKS.includes(port)), ...published].map((service) => ({
      ...container,
      ...service,
      destination: address,
    })),
  );
  const toContainers = [...peers, ...containers].flatMap((client) =>
    containers.flatMap(({ source: destination, inInterface: outInterface }) =>
      published.map((service) => ({
        ...client,
        ...service,
        destination,
        outInterface,
        container: "published" as const,
      })),
    ),
  );
  const outbound = containers.flatMap((container) =>
    [
      ...peers.flatMap(({ source: destination }) =>
        [...published, ...[env.ports.postgres, env.ports.convex, ...listServicePorts(env)].map(tcp)].map((service) => ({
          ...service,
          destination,
          outInterface: tailnet,
        })),
      ),
      { ...INTERNET, outInterface: container.inInterface === EGRESS_NETWORK ? tailnet : uplink },
    ].map((target) => ({ ...container, ...target, container: "outbound" as const })),
  );
  return withReplies([...toAgents, ...toOwnNode, ...toContainers, ...outbound]);
}

/**
 * Returns a sample container address on a Docker bridge: the bridge's address plus one, or a default if the bridge does
 * not exist yet.
 */
function containerAddress(bridge: string, interfaces: NodeFacts["interfaces"]): string {
  const own = [...interfaces].find(([, name]) => name === bridge)?.[0];
  return own?.replace(/\d+$/, (last) => `${Number(last) + 1}`) ?? EXAMPLE_CONTAINER_IP_BY_BRIDGE[bridge];
}

/** Adds a reply packet for each forwarded packet, because replies pass through the same firewall chains. */
function withReplies(packets: readonly SimulatedPacket[]): SimulatedPacket[] {
  const replies = packets.flatMap((packet) => {
    const { source, destination, inInterface, outInterface } = packet;
    if (outInterface === undefined) return [];
    const reversed = { source: destination, destination: source, inInterface: outInterface, outInterface: inInterface };
    return [{ ...packet, ...reversed, port: EPHEMERAL_PORT, isReply: true }];
  });
  return [...packets, ...replies];
}
