# shellcheck shell=sh
# Main sequence of the apply script, run on a node as root. main.ts describes its modes.
# Terraform interpolates the apply script, so none of its parts may put braces around a variable name.
# shellcheck disable=SC2154 # The script that includes this fragment sets the variables.

for tool in curl sha256sum cmp systemctl; do
  command -v "$tool" >/dev/null 2>&1 || fail "$tool is missing on the node, so nothing was changed. Install it (curl, coreutils, diffutils, systemd) and deploy again."
done
# On a new machine, cloud-init may still be installing packages.
if command -v cloud-init >/dev/null 2>&1; then timeout "$settle_wait" cloud-init status --wait >/dev/null 2>&1 || true; fi

[ "$adopt" = no ] || refuse_during_switch
unpack
ca=$(staged "$ca_file")
refuse_other_owner "$(cat "$ca")"
# The health checks cannot see a server of another CA. They would take it for one that is down, and restart it.
[ -n "$former" ] || [ "$(certificate_fault)" != foreign ] ||
  fail "runs a Nomad agent whose certificate is from another CA than that of \"$environment\", so nothing was changed. \
Fix: deploy with the Terraform state and the rotation file of that cluster: docs/runbooks/laptop-lost.md. \
Only if that cluster no longer needs this machine, release it, on the node: $(release_command)"

if [ "$mode" = prepare ] && [ -z "$former" ]; then
  say "has no Nomad agent to adopt"
  exit 0
fi
[ "$mode" != turn ] || [ -z "$former" ] ||
  fail "runs its former Nomad agent again, so nothing was changed. Fix: to adopt the cluster again, see docs/guides/adopt.md#adopt-a-nomad-cluster"
if [ "$mode" = start ] && [ -z "$former" ] && systemctl is-active --quiet nomad && formed && [ -z "$(certificate_fault)" ]; then
  say "is already in its cluster; changes wait for the rolling restart"
  exit 0
fi

[ "$existing_consul" = yes ] || add_consul_trust
if [ "$existing_consul" = yes ] && [ "$mode" != start ]; then await_existing_consul; fi

# A deploy that resumes after a rollback, or more than ten minutes later, prepares again from the current state.
prepares=no
if [ -n "$former" ] && ! under_way && { [ "$mode" = prepare ] || [ -z "$(find "$kept/ready" -mmin -10 2>/dev/null)" ]; }; then
  prepares=yes
  refuse_unadoptable
  keep
fi

# Record the owner before the first change, so that an interrupted deploy can resume, and no other can take over.
record_owner "$(cat "$ca")"
rm -f "$state/foreign-nomad"
if [ "$existing_consul" = yes ]; then touch "$state/foreign-consul"; else rm -f "$state/foreign-consul"; fi

[ "$existing_consul" = yes ] || program_ready consul "$consul_version" "$consul_url" "$consul_sha256"
program_ready nomad "$nomad_version" "$nomad_url" "$nomad_sha256"

[ "$prepares" = no ] || check_merged_config
if [ "$mode" = start ] && [ "$adopt" = yes ] && { [ -n "$former" ] || [ -e "$kept/switching" ]; }; then tolerate_silent_clients; fi

restart_nomad=no
if [ -z "$former" ] && out_of_date nomad "$nomad_version"; then restart_nomad=yes; fi
if [ "$restart_nomad" = yes ] && systemctl is-active --quiet nomad; then check_before_restart; fi

# Only restarting a voter can break quorum. Before the first election there are no voters.
if [ "$restart_nomad" = yes ] && systemctl is-active --quiet nomad && serves; then await_spare; fi

: >"$work/replicas"
if [ "$restart_nomad" = yes ] || tailscale_is_old || { [ "$existing_consul" != yes ] && out_of_date consul "$consul_version"; }; then
  [ "$mode" != turn ] || count_replicas
fi
prioritize_tailscaled
if [ "$mode" = turn ] && tailscale_is_old; then
  await_spare
  upgrade_tailscale
  await_whole "$stable"
fi

mkdir -p "$nomad_data"
[ "$adopt" = no ] || mkdir -p "$adopted_config"
# An empty volume directory is harmless: a stateful job initializes one only when explicitly allowed to.
volumes | while read -r folder; do (umask 022 && mkdir -p "$folder"); done

# Guard the ports before an agent or a container opens them. While both agents are the operator's, so are the ports.
if [ -z "$former" ] || [ "$existing_consul" != yes ]; then
  apply_unit gvfx-port-guard "the firewall rules that keep the LAN from the platform's ports could not be installed, \
so Nomad was not touched. They need ip, and nft or iptables. Fix: apt-get install iproute2 nftables"
fi

# Set up egress before Nomad starts the containers that use it.
if files_of gvfx-egress >/dev/null; then
  apply_unit gvfx-egress "egress through an exit node did not start; Nomad was not touched"
elif [ -e "$egress_program" ]; then
  systemctl disable --quiet --now gvfx-egress || true
  "$egress_program" remove || true
  rm -f "$egress_program" "$egress_unit" "$state/gvfx-egress"
  say "uses direct egress again"
fi

[ "$existing_consul" = yes ] || apply_consul
program_place nomad

if [ "$prepares" = yes ]; then
  set_min_quorum
  sync
  touch "$kept/ready"
fi
if [ "$mode" = prepare ]; then
  say "ready to switch"
  exit 0
fi
if [ -n "$former" ]; then
  switch_agents
  remember nomad "$nomad_version"
  say "switched, in a healthy cluster of $servers"
  exit 0
fi

# shellcheck disable=SC2034 # fail (as-root.sh) reads fail_hint.
[ "$adopt" = no ] || [ ! -e "$kept/switching" ] ||
  fail_hint=" (the former settings are in $adopted_config; to return to the former agents, run $kept/rollback on all three nodes at once: docs/guides/adopt.md#adopt-a-nomad-cluster)"
write_files nomad
systemctl daemon-reload
systemctl enable --quiet nomad

if files_of gvfx-image-gc >/dev/null; then apply_unit gvfx-image-gc "gvfx-image-gc did not start"; fi

if [ "$restart_nomad" = yes ]; then
  say "restarts nomad"
  (umask 022 && systemctl restart nomad) || fail "Nomad did not start. On this node: journalctl -u nomad -n 50. Then deploy foundation again"
  await_answer
  remember nomad "$nomad_version"
fi
if [ "$mode" = turn ] && [ "$adopt" = yes ] && [ -e "$kept/switching" ]; then mv "$kept/switching" "$kept/switched"; fi

if [ "$mode" = start ]; then
  say "started"
elif [ "$restart_nomad" = yes ]; then
  await_whole "$stable"
  await_registered
  await_replicas
  say "restarted, in a healthy cluster of $servers"
else
  await_whole 0
  await_registered
  await_replicas
  say "up to date, in a healthy cluster of $servers"
fi
