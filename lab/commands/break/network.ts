/**
 * Shell scripts that partition or slow down a machine inside its network namespace. They change nothing on the host, so
 * they also work in Docker Desktop's VM. Each fault has a dedicated iptables chain, which healing removes.
 */
import type { Duration } from "../../../contracts/units";
import { CLUSTER_PORTS } from "../../../contracts/services";
import type { ContainerNetwork } from "../../../scripts/systems/docker";

/** iptables chain that isolates a machine from the lab's network. */
export const PARTITION_IPTABLES_CHAIN = "GVFX-PARTITION";
/** iptables chain that isolates a Nomad server from the other servers. */
export const QUORUM_LOSS_IPTABLES_CHAIN = "GVFX-QUORUM";

/** iptables chains that block only a machine's Consul traffic, or only its Nomad traffic. */
export const CLUSTER_BLOCK_IPTABLES_CHAINS = { consul: "GVFX-CUT-CONSUL", nomad: "GVFX-CUT-NOMAD" } as const;
type BlockableClusterService = keyof typeof CLUSTER_BLOCK_IPTABLES_CHAINS;
/** Port ranges to block: Consul's RPC, gossip, HTTP and gRPC; Nomad's HTTP, RPC and gossip. */
const BLOCKED_PORT_RANGES: Readonly<Record<BlockableClusterService, readonly string[]>> = {
  consul: ["8300:8302", "8500:8503"],
  nomad: [`${CLUSTER_PORTS.nomadHttp}:${CLUSTER_PORTS.nomadSerf}`],
};

/** iptables chain that forces traffic between peers through the tailnet's relay, as a strict firewall would. */
export const FORCE_RELAY_IPTABLES_CHAIN = "GVFX-RELAY";
/** iptables chain that silently drops large packets, simulating a path MTU black hole. */
export const MTU_BLACK_HOLE_IPTABLES_CHAIN = "GVFX-SMALL";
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
export function buildPartitionScript({ address, prefixLength, gateway }: ContainerNetwork): string {
  const subnet = `${address}/${prefixLength}`;
  return installChainScript(PARTITION_IPTABLES_CHAIN, subnet, [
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
export function buildBlockNomadPeersScript(
  { address, prefixLength }: ContainerNetwork,
  peers: readonly string[],
): string {
  const ports = `${CLUSTER_PORTS.nomadRpc}:${CLUSTER_PORTS.nomadSerf}`;
  return installChainScript(
    QUORUM_LOSS_IPTABLES_CHAIN,
    `${address}/${prefixLength}`,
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
  { address, prefixLength, gateway }: ContainerNetwork,
  cluster: BlockableClusterService,
): string {
  return installChainScript(CLUSTER_BLOCK_IPTABLES_CHAINS[cluster], `${address}/${prefixLength}`, [
    `-s ${gateway} -j RETURN`,
    `-d ${gateway} -j RETURN`,
    ...BLOCKED_PORT_RANGES[cluster].flatMap((ports) =>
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
export function buildForceRelayScript({ address, prefixLength }: ContainerNetwork): string {
  return installChainScript(FORCE_RELAY_IPTABLES_CHAIN, `${address}/${prefixLength}`, [
    `-i "$device" -p udp -j DROP`,
    `-o "$device" -p udp -j DROP`,
  ]);
}

export function buildDropLargePacketsScript({ address, prefixLength }: ContainerNetwork): string {
  const large = `-m length --length ${MTU_BLACK_HOLE_MAX_PACKET_BYTES + 1}: -j DROP`;
  return installChainScript(MTU_BLACK_HOLE_IPTABLES_CHAIN, `${address}/${prefixLength}`, [
    `-i "$device" ${large}`,
    `-o "$device" ${large}`,
  ]);
}

function installChainScript(chain: string, subnet: string, rules: readonly string[]): string {
  return [
    "set -eu",
    findInterfaceScript(subnet),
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
export function buildAddDelayScript({ address, prefixLength }: ContainerNetwork, delay: Duration): string {
  return [
    "set -eu",
    findInterfaceScript(`${address}/${prefixLength}`),
    `said=$(tc qdisc replace dev "$device" root netem delay ${delay.milliseconds}ms 2>&1) && exit 0`,
    `case $said in *"qdisc kind is unknown"*) exit ${NETEM_MISSING_EXIT_CODE} ;; *) echo "$said" >&2 ;; esac`,
    "exit 1",
  ].join("\n");
}

/** Returns a script that removes the packet delay, if there is one. */
export function buildRemoveDelayScript({ address, prefixLength }: ContainerNetwork): string {
  return [
    "set -eu",
    findInterfaceScript(`${address}/${prefixLength}`),
    `if tc qdisc show dev "$device" root | grep -q netem; then tc qdisc del dev "$device" root; fi`,
  ].join("\n");
}

/** Returns shell code that sets $device to the network interface with an address in the subnet. */
function findInterfaceScript(subnet: string): string {
  return [
    `device=$(ip -4 -o address show to ${subnet} | awk 'NR == 1 { print $2 }')`,
    `[ -n "$device" ] || { echo "no interface has an address in ${subnet}" >&2; exit 1; }`,
  ].join("\n");
}
