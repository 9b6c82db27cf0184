#!/bin/sh -e
# What a machine has and a container lacks, so systemd keeps its units apart and an engine can start containers.

# Docker hides parts of /proc; `--security-opt systempaths=unconfined` would leave that out, but is an option of
# Docker's own CLI: its API, and so Terraform, has no word for it.
awk '$2 ~ "^/proc/" { print $2 }' /proc/self/mounts | sort -r | while read -r masked; do umount --lazy "$masked"; done
mount -o remount,rw /sys
# The cgroups of this container alone.
awk '$2 ~ "^/sys/fs/cgroup(/|$)" { print $2 }' /proc/self/mounts | while read -r mounted; do mount -o remount,rw,bind "$mounted"; done
# With cgroup v1, all jobs together would weigh as much as one thread of Nomad or Docker, and starve whenever those are busy.
# This is the weight of eight threads. With cgroup v2, systemd groups the threads of its services.
if [ -e /sys/fs/cgroup/cpu/cpu.shares ]; then
  mkdir -p /sys/fs/cgroup/cpu/docker
  echo 8192 >/sys/fs/cgroup/cpu/docker/cpu.shares
fi
# The nf_tables variant, or the older one on a kernel that has only that.
iptables --wait -nL >/dev/null 2>&1 || for program in iptables ip6tables; do update-alternatives --set "$program" "/usr/sbin/$program-legacy"; done
# Before any service can send a packet (constructs/lab/isolation.ts).
[ ! -e /etc/lab-routes.sh ] || sh /etc/lab-routes.sh
