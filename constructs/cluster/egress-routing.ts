/**
 * Shell functions that restrict the use of the exit node to one Docker network (docs/decisions/0003-network.md).
 * They require `$network`, `$address` and `$consul_suffix`.
 *
 * `--accept-dns=false` would keep DNS queries from the exit node, but would disable MagicDNS on the node.
 */
import { loadShellScript } from "../shell-script";

/**
 * Defines the shell functions that manage the egress routing rules. tailscaled's rule 5270 sends all traffic to table
 * 52, whose default route is the exit node. The platform adds:
 * - 5260: all traffic may use the tailnet's own routes.
 * - 5261: all traffic except the egress network's uses the machine's routes.
 * - 5262: the egress network reaches local networks, since Docker 29 forwards a published port straight to the
 * container. Routes shorter than /8, such as a VPN's two /1 routes, are ignored.
 * - 5263: IPv6 never uses the exit node, because the exchange allowlists only IPv4 addresses.
 * - 5280: without an exit node, the egress network has no internet access.
 *
 * `ensure_routing` is idempotent and runs every few seconds, because restarting tailscaled, systemd-networkd or a
 * firewall removes some of the rules.
 */
export const EGRESS_ROUTING_FUNCTIONS = loadShellScript("constructs/cluster/egress-routing.sh");

/** Encodes a domain as the suffix of a name in a DNS query, in the notation of iptables' --hex-string. */
export function encodeDnsSuffix(domain: string): string {
  const labels = domain.split(".").map((label) => `|${label.length.toString(16).padStart(2, "0")}|${label}`);
  return `${labels.join("")}|00|`;
}
