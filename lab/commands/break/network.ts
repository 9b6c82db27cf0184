/**
 * Shell scripts that partition or slow down a machine inside its network namespace. They change nothing on the host, so
 * they also work in Docker Desktop's VM. Each fault has a dedicated iptables chain, which healing removes.
 */
import type { Duration } from "../../../contracts/units";
import { CLUSTER_PORTS } from "../../../contracts/services";
import type { ContainerNetwork } from "../../systems/docker";

/** The iptables chain of each fault that filters packets. */
export const IPTABLES_CHAIN_BY_FAULT = {
  partition: "GVFX-PARTITION",
  quorum: "GVFX-QUORUM",
  "cut-consul": "GVFX-CUT-CONSUL",
  "cut-nomad": "GVFX-CUT-NOMAD",
  "relay-only": "GVFX-RELAY",
  "small-packets": "GVFX-SMALL",
} as const;
type PacketFilterFault = keyof typeof IPTABLES_CHAIN_BY_FAULT;
/** Port ranges to block: Consul's RPC, gossip, HTTP and gRPC; Nomad's HTTP, RPC and gossip. */
const BLOCKED_PORT_RANGES = {
  "cut-consul": ["8300:8302", "8500:8503"],
  "cut-nomad": [`${CLUSTER_PORTS.nomadHttp}:${CLUSTER_PORTS.nomadSerf}`],
};

/**
 * Packet size in bytes above which the MTU black hole fault drops packets. Full-size WireGuard packets (1,340 bytes)
 * are dropped, while handshakes still pass.
 */
export const MTU_BLACK_HOLE_MAX_PACKET_BYTES = 1_200;

/** Built-in iptables chains that jump to a fault's chain: FORWARD for tasks, INPUT and OUTPUT for agents. */
const BUILT_IN_CHAINS = ["INPUT", "OUTPUT", "FORWARD"];
/** Exit code of the delay script if the kernel lacks the netem module. */
export const NETEM_MISSING_EXIT_CODE = 69;

/**
 * Returns a script that drops a machine's traffic to and from the lab's network. Local traffic still passes, as does
 * traffic with the Docker network's gateway, through which the operator reaches published ports.
 */
export function buildPartitionScript(network: ContainerNetwork): string {
  const { address, prefixLength, gateway } = network;
  const subnet = `${address}/${prefixLength}`;
  return installChainScript("partition", network, [
    `-s ${gateway} -j RETURN`,
    `-d ${gateway} -j RETURN`,
    `-i "$device" -s ${subnet} -j DROP`,
    `-o "$device" -d ${subnet} -j DROP`,
  ]);
}

/**
 * Returns a script that drops RPC and gossip between Nomad servers. Other traffic, including that of the Nomad clients
 * on the same machines, is unaffected.
 */
export function buildBlockNomadPeersScript(network: ContainerNetwork, peers: readonly string[]): string {
  const ports = `${CLUSTER_PORTS.nomadRpc}:${CLUSTER_PORTS.nomadSerf}`;
  return installChainScript(
    "quorum",
    network,
    peers.flatMap((peer) =>
      ["tcp", "udp"].flatMap((protocol) =>
        ["sport", "dport"].flatMap((end) => [
          `-i "$device" -s ${peer} -p ${protocol} --${end} ${ports} -j DROP`,
          `-o "$device" -d ${peer} -p ${protocol} --${end} ${ports} -j DROP`,
        ]),
      ),
    ),
  );
}

/**
 * Returns a script that drops traffic with other machines on the Consul or Nomad ports. Local programs still reach the
 * agent, and the operator still reaches published ports.
 */
export function buildBlockClusterPortsScript(
  network: ContainerNetwork,
  fault: keyof typeof BLOCKED_PORT_RANGES,
): string {
  const { gateway } = network;
  return installChainScript(fault, network, [
    `-s ${gateway} -j RETURN`,
    `-d ${gateway} -j RETURN`,
    ...BLOCKED_PORT_RANGES[fault].flatMap((ports) =>
      ["tcp", "udp"].flatMap((protocol) =>
        ["sport", "dport"].flatMap((end) => [
          `-i "$device" -p ${protocol} --${end} ${ports} -j DROP`,
          `-o "$device" -p ${protocol} --${end} ${ports} -j DROP`,
        ]),
      ),
    ),
  ]);
}

/**
 * Returns a script that forces tailnet traffic through the relay, which uses TCP, by dropping direct UDP traffic
 * between peers.
 */
export function buildForceRelayScript(network: ContainerNetwork): string {
  return installChainScript("relay-only", network, [`-i "$device" -p udp -j DROP`, `-o "$device" -p udp -j DROP`]);
}

export function buildDropLargePacketsScript(network: ContainerNetwork): string {
  const large = `-m length --length ${MTU_BLACK_HOLE_MAX_PACKET_BYTES + 1}: -j DROP`;
  return installChainScript("small-packets", network, [`-i "$device" ${large}`, `-o "$device" ${large}`]);
}

function installChainScript(fault: PacketFilterFault, network: ContainerNetwork, rules: readonly string[]): string {
  const chain = IPTABLES_CHAIN_BY_FAULT[fault];
  return [
    "set -eu",
    findInterfaceScript(network),
    `iptables -w -N ${chain} 2>/dev/null || iptables -w -F ${chain}`,
    ...rules.map((rule) => `iptables -w -A ${chain} ${rule}`),
    ...BUILT_IN_CHAINS.map(
      (hook) => `iptables -w -C ${hook} -j ${chain} 2>/dev/null || iptables -w -I ${hook} 1 -j ${chain}`,
    ),
  ].join("\n");
}

/** Returns a script that removes an iptables chain, if it exists. */
export function buildRemoveChainScript(chain: string): string {
  return [
    "set -eu",
    ...BUILT_IN_CHAINS.map((hook) => `while iptables -w -D ${hook} -j ${chain} 2>/dev/null; do :; done`),
    `if iptables -w -F ${chain} 2>/dev/null; then iptables -w -X ${chain}; fi`,
  ].join("\n");
}

/** Returns a script that delays every outgoing packet, and therefore every response. */
export function buildAddDelayScript(network: ContainerNetwork, delay: Duration): string {
  return [
    "set -eu",
    findInterfaceScript(network),
    `said=$(tc qdisc replace dev "$device" root netem delay ${delay.milliseconds}ms 2>&1) && exit 0`,
    `case $said in *"qdisc kind is unknown"*) exit ${NETEM_MISSING_EXIT_CODE} ;; *) echo "$said" >&2 ;; esac`,
    "exit 1",
  ].join("\n");
}

/** Returns a script that removes the packet delay, if there is one. */
export function buildRemoveDelayScript(network: ContainerNetwork): string {
  return [
    "set -eu",
    findInterfaceScript(network),
    `if tc qdisc show dev "$device" root | grep -q netem; then tc qdisc del dev "$device" root; fi`,
  ].join("\n");
}

/** Returns shell code that sets $device to the network interface with an address in the subnet. */
function findInterfaceScript({ address, prefixLength }: ContainerNetwork): string {
  const subnet = `${address}/${prefixLength}`;
  return [
    `device=$(ip -4 -o address show to ${subnet} | awk 'NR == 1 { print $2 }')`,
    `[ -n "$device" ] || { echo "no interface has an address in ${subnet}" >&2; exit 1; }`,
  ].join("\n");
}
