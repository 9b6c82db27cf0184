# shellcheck shell=sh
# Part of the egress script, run on an app node as root: manages the routing rules that egress-routing.ts describes.
# shellcheck disable=SC2154 # egress-client.sh sets the variables.

# list_rules FAMILY: prints the priority and definition of each routing rule. FAMILY is -4 or -6.
list_rules() {
  echo "5260 lookup 52 suppress_prefixlength 0"
  echo "5261 not iif $network lookup main"
  if [ "$1" = -4 ]; then
    echo "5262 iif $network lookup main suppress_prefixlength 7"
    echo "5280 iif $network unreachable"
  else
    echo "5263 unreachable"
  fi
}

# ensure_rules FAMILY: adds the missing rules. They use "protocol kernel", because systemd-networkd deletes any
# other rule that it did not create.
ensure_rules() {
  present=$(ip "$1" rule show protocol kernel) || return 1
  list_rules "$1" | while read -r pref rule; do
    case $present in *"$pref:"*) continue ;; esac
    # shellcheck disable=SC2086 # $rule is a list of arguments.
    ip "$1" rule add pref "$pref" $rule protocol kernel || exit 1
  done
}

# consul_dns -C|-I|-D: checks, inserts or deletes the rule that sends the host's queries for Consul's domain to the
# local agent. With an exit node, tailscaled ignores split DNS.
consul_dns() {
  iptables -w -t nat "$1" OUTPUT -d 100.100.100.100 -p udp --dport 53 \
    -m string --algo kmp --icase --hex-string "$consul_suffix" -j DNAT --to-destination "$address"
}

# consul_dns_replies -C|-I|-D: checks, inserts or deletes the rule that accepts the Consul agent's DNS replies.
# Their source is 100.100.100.100, which tailscaled's anti-spoofing rule drops outside tailscale0.
consul_dns_replies() {
  iptables -w "$1" ts-input -i lo -s 100.100.100.100 -p udp --sport 53 -j ACCEPT 2>/dev/null
}

ensure_routing() {
  ensure_rules -4 || return 1
  [ ! -e /proc/net/if_inet6 ] || ensure_rules -6 || return 1
  # Strict reverse path filtering would drop replies to probes, because the route to their source is not tailscale0.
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
