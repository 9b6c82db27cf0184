/**
 * Shell functions that restrict the use of the exit node to one Docker network (docs/decisions/0018). They require
 * `$network`, `$address` and `$consul_suffix`.
 */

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
export const EGRESS_ROUTING = String.raw`
list_rules() { # FAMILY
  echo "5260 lookup 52 suppress_prefixlength 0"
  echo "5261 not iif $network lookup main"
  if [ "$1" = -4 ]; then
    echo "5262 iif $network lookup main suppress_prefixlength 7"
    echo "5280 iif $network unreachable"
  else
    echo "5263 unreachable"
  fi
}

# systemd-networkd deletes rules that it did not create, except the kernel's.
ensure_rules() { # FAMILY
  present=$(ip "$1" rule show protocol kernel) || return 1
  list_rules "$1" | while read -r pref rule; do
    case $present in *"$pref:"*) continue ;; esac
    earlier=$(ip "$1" rule show pref "$pref")
    # shellcheck disable=SC2086
    ip "$1" rule add pref "$pref" $rule protocol kernel || exit 1
    # An earlier release's rule goes only after its replacement exists.
    [ -z "$earlier" ] || ip "$1" rule del pref "$pref"
  done
}

# With an exit node, tailscaled ignores split DNS. This sends the host's queries for Consul's domain to its own agent.
consul_dns() { # -C, -I or -D
  iptables -w -t nat "$1" OUTPUT -d 100.100.100.100 -p udp --dport 53 \
    -m string --algo kmp --icase --hex-string "$consul_suffix" -j DNAT --to-destination "$address"
}

# The agent's reply carries 100.100.100.100 as its source, which tailscaled's anti-spoofing rule drops outside tailscale0.
consul_dns_replies() { # -C, -I or -D
  iptables -w "$1" ts-input -i lo -s 100.100.100.100 -p udp --sport 53 -j ACCEPT 2>/dev/null
}

ensure_routing() {
  ensure_rules -4 || return 1
  [ ! -e /proc/net/if_inet6 ] || ensure_rules -6 || return 1
  # Strict reverse path filtering would drop replies to probes: the machine's own route to their source is not tailscale0.
  sysctl -qew net.ipv4.conf.tailscale0.rp_filter=2
  consul_dns -C 2>/dev/null || consul_dns -I
  # The chain exists only while tailscaled is up.
  consul_dns_replies -C || consul_dns_replies -I || true
}

remove_routing() {
  consul_dns -D
  consul_dns_replies -D
  for family in -4 -6; do
    list_rules "$family" | sort -r | while read -r pref _; do ip "$family" rule del pref "$pref"; done
  done
}
`;

/** Encodes a domain as the suffix of a name in a DNS query, in the notation of iptables' --hex-string. */
export function encodeDnsSuffix(domain: string): string {
  const labels = domain.split(".").map((label) => `|${label.length.toString(16).padStart(2, "0")}|${label}`);
  return `${labels.join("")}|00|`;
}
