/**
 * The service that limits the platform's ports to the tailnet, the node and its containers
 * (docs/decisions/0003-network.md#the-port-guard).
 *
 * It polls its rules and rewrites them after a flush. Rejected alternatives:
 * - An nftables table with `flags owner` survives a flush, but a ruleset that the operator saves would then contain a
 *   table that only the guard's process may load.
 * - Hooks in each firewall's reload would edit the operator's files, and miss a flush by hand.
 * - Trusting every bridge named `br-*` would trust `br-lan`, a common name for the LAN's bridge.
 *
 * It reports through a TTL check of the node's Consul agent, which also works on the witness and with an existing
 * agent.
 */
import { listFixedPorts } from "../../contracts/fixed-ports";
import { PORT_GUARD_SERVICE } from "../../contracts/port-guard";
import { CLUSTER_PORTS, EGRESS_NETWORK, NOMAD_DYNAMIC_PORTS } from "../../contracts/services";
import { shellCode } from "../../contracts/shell";
import { hasExistingConsul, type Environment } from "../../environments/schema";
import { loadShellScript } from "../shell-script";
import { sshPort } from "../tailnet/access-grants";
import type { PortRange } from "../tailnet/ports";
import type { ClusterNode } from "./node";
import { NODE_BIN_DIR, nomadPaths, SYSTEMD_UNIT_DIR } from "./paths";

/** Path of the port guard's script on a node. Its argument `check` only reads. */
export const PORT_GUARD_PROGRAM = `${NODE_BIN_DIR}/${PORT_GUARD_SERVICE}`;

const UNIT = `[Unit]
Description=Limits the platform's ports to the tailnet, this node and its containers
After=nftables.service netfilter-persistent.service iptables.service ufw.service firewalld.service
Before=docker.service consul.service nomad.service
StartLimitIntervalSec=0

[Service]
Type=exec
ExecStartPre=${PORT_GUARD_PROGRAM} install
ExecStart=${PORT_GUARD_PROGRAM} keep
Restart=always
RestartSec=2
OOMScoreAdjust=-900

[Install]
WantedBy=multi-user.target
`;

/**
 * Returns the ports that are guarded on a node's tailnet address. The guard adds any other port that one of the
 * platform's containers publishes. The ports of an existing Consul agent are the operator's.
 */
export function listGuardedPorts(env: Environment, { name, role }: Pick<ClusterNode, "name" | "role">): PortRange[] {
  const tcp = (low: number, high: number = low): PortRange[] => [{ proto: "tcp", low, high }];
  const both = (low: number, high: number = low): PortRange[] => [...tcp(low, high), { proto: "udp", low, high }];
  const { nomadHttp, nomadRpc, nomadSerf, consulHttp, consulSerfLan, dns } = CLUSTER_PORTS;
  return [
    tcp(nomadHttp),
    tcp(nomadRpc),
    both(nomadSerf),
    ...(hasExistingConsul(env, name) ? [] : [tcp(consulHttp), both(consulSerfLan), both(dns)]),
    ...(role === "app"
      ? [...listFixedPorts(env).map(({ port }) => tcp(port)), both(NOMAD_DYNAMIC_PORTS.min, NOMAD_DYNAMIC_PORTS.max)]
      : []),
  ].flat();
}

/** Returns a node's port guard script and systemd unit. */
export function portGuardFiles(env: Environment, node: ClusterNode): { path: string; content: string; mode: string }[] {
  const ports = listGuardedPorts(env, node).map(
    ({ proto, low, high }) => `${proto}:${low === high ? low : `${low}-${high}`}`,
  );
  const script = loadShellScript("constructs/cluster/port-guard.sh", {
    NAME: PORT_GUARD_SERVICE,
    ADDRESS: node.address,
    PORTS: ports.join(" "),
    SSH_PORT: sshPort(node.ssh),
    EGRESS_BRIDGE: EGRESS_NETWORK,
    TASK_BRIDGES: node.role === "app" ? `docker0 ${EGRESS_NETWORK}` : "",
    NAMESPACE: env.nomad.namespace,
    NOMAD_SECRETS: nomadPaths(env).secrets,
    CONSUL_PORT: CLUSTER_PORTS.consulHttp,
    FUNCTIONS: shellCode(loadShellScript("constructs/cluster/port-guard-rules.sh")),
  });
  return [
    { path: PORT_GUARD_PROGRAM, content: script, mode: "0755" },
    { path: `${SYSTEMD_UNIT_DIR}/${PORT_GUARD_SERVICE}.service`, content: UNIT, mode: "0644" },
  ];
}
