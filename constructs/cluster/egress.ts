/**
 * The service that routes a node's traffic to the exchange through an exit node (docs/decisions/0003-network.md).
 * tailscaled can only send all of a machine's traffic through an exit node, so routing rules restrict that to the
 * containers of one Docker network. Other traffic keeps the machine's own route.
 */
import { EGRESS_NETWORK } from "../../contracts/services";
import { shellCode } from "../../contracts/shell";
import type { Environment } from "../../environments/schema";
import { loadShellScript } from "../shell-script";
import { EGRESS_ROUTING_FUNCTIONS, encodeDnsSuffix } from "./egress-routing";
import type { ClusterNode } from "./node";
import { NODE_BIN_DIR, SYSTEMD_UNIT_DIR } from "./paths";

/** Name of the egress systemd service and of its script. */
export const EGRESS_SERVICE = "gvfx-egress";
/** Path of the egress script on a node. */
export const EGRESS_PROGRAM = `${NODE_BIN_DIR}/${EGRESS_SERVICE}`;
/** Path of the egress service's systemd unit file. */
export const EGRESS_UNIT = `${SYSTEMD_UNIT_DIR}/${EGRESS_SERVICE}.service`;

/**
 * Defines the shell function `monitor_exits`, which checks the exit node every two seconds and fails over. An exit node
 * also answers the node's DNS queries, so an unhealthy one is deselected even if there is no alternative, and a
 * candidate is pinged before it is selected. Requires `$exits`, `$known`, `$urls`, `$hosts` and `ensure_routing`.
 */
const EGRESS_FAILOVER_FUNCTIONS = loadShellScript("constructs/cluster/egress-failover.sh");

type Egress = NonNullable<Environment["egress"]>;

/** Returns a node's egress script and systemd unit, or nothing if the node neither uses an exit node nor is one. */
export function egressFiles(
  { egress, consul }: Environment,
  node: ClusterNode,
  nodes: readonly ClusterNode[],
): readonly { readonly path: string; readonly content: string; readonly mode: string }[] {
  const exits = egress?.exitNodes;
  if (!egress || !exits || (node.role === "witness" && !exits.includes("witness"))) return [];
  const witness = nodes.find(({ role }) => role === "witness")!.address;
  const program =
    node.role === "witness"
      ? ADVERTISE_EXIT_NODE_SCRIPT
      : egressClientScript(
          exits.map((exit) => (exit === "witness" ? witness : exit)),
          egress,
          node,
          consul.domain,
        );
  return [
    { path: EGRESS_PROGRAM, content: program, mode: "0755" },
    { path: EGRESS_UNIT, content: egressUnit(node), mode: "0644" },
  ];
}

function egressUnit({ role }: ClusterNode): string {
  const isExit = role === "witness";
  return `[Unit]
Description=${isExit ? "Exit node for traffic to the exchange" : "Egress routing for traffic to the exchange"}
Wants=tailscaled.service${isExit ? "" : " docker.service"}
After=tailscaled.service${isExit ? "" : " docker.service"}
# Before the first container that leaves by it.
Before=nomad.service
StartLimitIntervalSec=0

[Service]
Type=${isExit ? "oneshot\nRemainAfterExit=yes" : "exec"}
${isExit ? "" : `ExecStartPre=${EGRESS_PROGRAM} prepare\n`}ExecStart=${EGRESS_PROGRAM}
Restart=on-failure
RestartSec=2

[Install]
WantedBy=multi-user.target
`;
}

/**
 * Script that advertises the witness (the third Nomad server) as a Tailscale exit node. The tailnet policy's
 * autoApprovers decides whether it is approved.
 */
const ADVERTISE_EXIT_NODE_SCRIPT = `#!/bin/sh
set -eu
[ "$*" != remove ] || exec tailscale set --advertise-exit-node=false
sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1
tailscale set --advertise-exit-node
`;

/** Returns the egress script of an app node, which sets up routing and fails over between exit nodes. */
function egressClientScript(
  exits: readonly string[],
  { addresses, addressServices }: Egress,
  node: ClusterNode,
  consulDomain: string,
): string {
  return loadShellScript("constructs/cluster/egress-client.sh", {
    NETWORK: EGRESS_NETWORK,
    ADDRESS: node.address,
    CONSUL_SUFFIX: encodeDnsSuffix(consulDomain),
    EXITS: exits,
    KNOWN_ADDRESSES: addresses,
    URLS: addressServices,
    HOSTS: addressServices.map((url) => new URL(url).hostname),
    FUNCTIONS: shellCode(EGRESS_ROUTING_FUNCTIONS + EGRESS_FAILOVER_FUNCTIONS),
  });
}
