/** Checks whether a node's host firewall blocks the platform's ports for other nodes or for its own containers. */
import { CLUSTER_PORTS, NOMAD_DYNAMIC_PORTS } from "../../../../contracts/services";
import type { Environment } from "../../../../environments/schema";
import { fail, inconclusive, pass, type CheckOutcome } from "../../../command/outcome";
import { GRANT_SUDO_FIX } from "../check";
import { chainAcceptsPacket, type BaseChain, type SimulatedPacket } from "../firewall/rules";
import type { NodeFacts } from "../probe/facts";
import type { ProbedNode } from "../probe/plan";
import { requiredPorts } from "./node-ports";

/** Docker's default bridge interface. */
const DOCKER_BRIDGE = "docker0";
/** A sample container address on the default bridge. */
const SAMPLE_CONTAINER_ADDRESS = "172.17.0.2";

export function checkFirewallAllowsPlatformPorts(
  env: Environment,
  node: ProbedNode,
  { firewall, interfaces }: NodeFacts,
): CheckOutcome {
  if (!firewall)
    return inconclusive("the firewall rules could not be read", `${GRANT_SUDO_FIX}; sudo nft list ruleset`);
  const tailnet = interfaces.get(node.address) ?? "tailscale0";
  const packets = neededPackets(env, node, tailnet);
  const withVerdict = (verdict: false | undefined): BlockedTraffic[] =>
    firewall.flatMap((chain) =>
      [tailnet, DOCKER_BRIDGE].flatMap((from) => {
        const found = packets.filter(
          (packet) => packet.inInterface === from && chainAcceptsPacket(chain, packet) === verdict,
        );
        return found.length > 0 ? [{ chain, from, packets: found }] : [];
      }),
    );
  const fix = (findings: readonly BlockedTraffic[]): string =>
    [`On ${node.name}:`, ...new Set(findings.flatMap((finding) => allowCommands(node, finding)))].join("\n");
  const [blocked, unknown] = [withVerdict(false), withVerdict(undefined)];
  if (blocked.length > 0) return fail(describeBlockedTraffic(blocked, "blocks"), fix(blocked));
  if (unknown.length > 0) return inconclusive(describeBlockedTraffic(unknown, "may block"), fix(unknown));
  return pass(`the platform's ports are open on ${tailnet}`);
}

interface BlockedTraffic {
  readonly chain: BaseChain;
  readonly from: string;
  readonly packets: readonly SimulatedPacket[];
}

function neededPackets(env: Environment, node: ProbedNode, tailnet: string): SimulatedPacket[] {
  const { address: destination } = node;
  const peers = [...env.nodes, env.witness].flatMap(({ tailnetAddress }) =>
    tailnetAddress && tailnetAddress !== destination ? [tailnetAddress] : [],
  );
  const uses = requiredPorts(env, node);
  const tcp = (port: number) => ({ protocol: "tcp" as const, port });
  const agents = [
    ...uses.filter(({ published }) => !published),
    ...(env.consul.servers.includes(destination) ? [tcp(CLUSTER_PORTS.consulRpc)] : []),
  ];
  const isApp = node.role === "app";
  const published = isApp
    ? [...uses.filter((use) => use.published), ...Object.values(NOMAD_DYNAMIC_PORTS).map(tcp)]
    : [];
  // Test a container's connections to its own node against netfilter's input hook, not the forward hook, because
  // docker-proxy receives them locally.
  const local = isApp
    ? [...agents.filter(({ port }) => port === CLUSTER_PORTS.dns || port === CLUSTER_PORTS.consulHttp), ...published]
    : [];
  return [
    ...peers.flatMap((source) => [
      ...agents.map(({ protocol, port }) => ({ protocol, port, source, destination, inInterface: tailnet })),
      ...published.map(({ port }) => ({
        ...tcp(port),
        source,
        destination: SAMPLE_CONTAINER_ADDRESS,
        inInterface: tailnet,
        outInterface: DOCKER_BRIDGE,
      })),
    ]),
    ...local.map(({ protocol, port }) => ({
      protocol,
      port,
      source: SAMPLE_CONTAINER_ADDRESS,
      destination,
      inInterface: DOCKER_BRIDGE,
    })),
  ];
}

function describeBlockedTraffic(findings: readonly BlockedTraffic[], verb: string): string {
  return findings
    .map(({ chain, from, packets }) => {
      const ports = [...new Set(packets.map(({ protocol, port }) => `${port}/${protocol}`))];
      return `${chain.manager} (${chain.name}) ${verb} ${ports.join(", ")} from ${from}`;
    })
    .join("; ");
}

/**
 * Returns the commands that unblock the traffic. They open the whole tailnet interface, because the tailnet's policy
 * already filters by port.
 */
function allowCommands({ address }: ProbedNode, { chain: { manager, hook, name }, from }: BlockedTraffic): string[] {
  const only = (clause: string): string => (from === DOCKER_BRIDGE ? ` ${clause} ${address}` : "");
  switch (manager) {
    case "ufw":
      return [`sudo ufw ${hook === "forward" ? "route " : ""}prepend allow in on ${from}${only("to")}`];
    case "firewalld":
      return ["--permanent ", ""].map((when) => `sudo firewall-cmd ${when}--zone=trusted --change-interface=${from}`);
    case "nftables":
      return [
        "# Add the same to /etc/nftables.conf, or the next boot loses it.",
        `sudo nft insert rule ${name} iifname ${from}${only("ip daddr")} accept`,
      ];
    case "iptables":
      return [
        "# Add the same to the saved rules (/etc/iptables/rules.v4), or the next boot loses it.",
        `sudo iptables -I ${name} -i ${from}${only("-d")} -j ACCEPT`,
      ];
  }
}
