#!/bin/sh -e
# Makes the container behave like a machine, so that systemd can isolate its units and Docker can run inside it.

# Unmask the parts of /proc that Docker hides. `--security-opt systempaths=unconfined` would do this, but it exists
# only in Docker's CLI, not in its API, so Terraform cannot set it.
awk '$2 ~ "^/proc/" { print $2 }' /proc/self/mounts | sort -r | while read -r masked; do umount --lazy "$masked"; done
mount -o remount,rw /sys
# Make the mounts of cgroup v1 writable. They contain only this container's cgroups. boot.sh handles cgroup v2.
awk '$2 ~ "^/sys/fs/cgroup(/|$)" { print $2 }' /proc/self/mounts | while read -r mounted; do mount -o remount,rw,bind "$mounted"; done
# With cgroup v1, all jobs together would get the CPU weight of one Nomad or Docker thread, and starve when those are
# busy.
# 8192 is the weight of eight threads. With cgroup v2, systemd groups each service's threads.
if [ -e /sys/fs/cgroup/cpu/cpu.shares ]; then
  mkdir -p /sys/fs/cgroup/cpu/docker
  echo 8192 >/sys/fs/cgroup/cpu/docker/cpu.shares
fi
# Fall back to iptables-legacy if the kernel lacks nf_tables.
iptables --wait -nL >/dev/null 2>&1 || for program in iptables ip6tables; do update-alternatives --set "$program" "/usr/sbin/$program-legacy"; done
# Install the lab's isolation routes before any service can send a packet (lab/constructs/isolation.ts).
[ ! -e /etc/lab-routes.sh ] || sh /etc/lab-routes.sh
