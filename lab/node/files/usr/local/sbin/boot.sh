#!/bin/sh -e
# The container's entrypoint: prepares cgroup v2, then becomes systemd. A unit would be too late, because systemd exits
# at once on the read-only mount that Docker provides.
cgroup=/sys/fs/cgroup

# A cgroup that contains processes cannot enable controllers for its children. `docker exec` adds processes to the root
# until the controllers are enabled, and to PID 1's cgroup afterwards.
enable_controllers() {
  for _ in $(seq 50); do
    while read -r pid; do echo "$pid" 2>/dev/null >"$cgroup/init.scope/cgroup.procs" || true; done <"$cgroup/cgroup.procs"
    if sed -E 's/[^ ]+/+&/g' "$cgroup/cgroup.controllers" >"$cgroup/cgroup.subtree_control"; then return; fi
    sleep 0.1
  done
  echo "The cgroup controllers cannot be enabled, so Nomad could not limit its tasks." >&2
  echo "Fix: use a supported Docker engine (docs/guides/tutorial.md#docker-engines)" >&2
  exit 1
}

if [ -e "$cgroup/cgroup.controllers" ]; then
  # The container has a private cgroup namespace, so this mount holds only its own cgroups.
  mount -o remount,rw,bind "$cgroup"
  mkdir -p "$cgroup/init.scope"
  enable_controllers
  # With cgroup v2, tailscaled's Nice=-15 applies only within its own service. This is the equivalent weight.
  mkdir -p /run/systemd/system/tailscaled.service.d
  printf '[Service]\nCPUWeight=2800\n' >/run/systemd/system/tailscaled.service.d/cpu-weight.conf
fi
exec /sbin/init "$@"
