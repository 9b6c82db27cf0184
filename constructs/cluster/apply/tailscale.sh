# shellcheck shell=sh
# Part of the apply script, run on a node as root: tailscaled's priority, and its version on a witness at Vultr.
# shellcheck disable=SC2154 # The script that includes this fragment sets the variables.

# Every heartbeat passes through tailscaled, so busy containers must not starve it. It is not restarted for this.
prioritize_tailscaled() {
  systemctl is-active --quiet tailscaled || return 0
  {
    printf '[Service]\nNice=-15\n'
    # With cgroup v2, a nice value applies only within its own service. This is the equivalent weight.
    [ ! -e /sys/fs/cgroup/cgroup.controllers ] || echo CPUWeight=2800
  } | add tailscaled 0644 root "$tailscaled_drop_in"
  out_of_date tailscaled 1 || return 0
  write_files tailscaled
  systemctl daemon-reload
  # systemd starts each service in a process group of its own.
  pid=$(systemctl show -p MainPID --value tailscaled.service)
  { [ "$pid" != 0 ] && renice -n -15 -g "$pid" >/dev/null; } || say "tailscaled gets its priority at its next start"
  remember tailscaled 1
}

# Succeeds if foundation installed this node's Tailscale, and the environment pins a newer version.
tailscale_is_old() {
  [ -n "$tailscale_version" ] && installed=$(dpkg-query --show tailscale 2>/dev/null | cut -f 2 | grep .) &&
    dpkg --compare-versions "$installed" lt "$tailscale_version"
}

# The upgrade runs as a unit of its own, so that it finishes even if the restart of tailscaled ends this SSH session.
upgrade_tailscale() {
  say "upgrades Tailscale from $installed to $tailscale_version"
  systemd-run --quiet --wait --collect --unit=gvfx-tailscale-upgrade --setenv=DEBIAN_FRONTEND=noninteractive sh -c \
    "apt-get update && apt-get install -y -o DPkg::Lock::Timeout=300 --allow-change-held-packages tailscale=$tailscale_version && apt-mark hold tailscale" ||
    fail "Tailscale $tailscale_version was not installed; no further node was touched. Fix: on this node, read \
journalctl -u gvfx-tailscale-upgrade -n 50, and check versions.tailscale. Then deploy foundation again"
}
