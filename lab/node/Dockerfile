# Image of a lab machine: server-1, server-2, the witness and, with a different command, the user's device.
# Run it with the options in lab/constructs/nodes.ts. It is ready when `systemctl is-system-running` exits with 0.
FROM hashicorp/nomad:2.1.1 AS nomad
FROM hashicorp/consul:2.1.1 AS consul

FROM debian:bookworm-slim
RUN apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
      systemd systemd-sysv dbus python3 docker.io iptables iproute2 openssh-server curl ca-certificates procps diffutils sudo jq dnsutils unzip pigz \
 && rm -rf /var/lib/apt/lists/* \
 # Remove the SSH host keys and the machine id, so that each machine gets its own.
 && rm -f /etc/ssh/ssh_host_* && : >/etc/machine-id \
 # Make the journal persist across restarts.
 && mkdir -p /var/log/journal
COPY --from=nomad /bin/nomad /usr/local/bin/nomad
COPY --from=consul /bin/consul /usr/local/bin/consul
COPY etc/ /etc/
COPY usr/ /usr/
# Mask the units that would change the host's kernel settings or upgrade the node's packages.
RUN systemctl enable machine.service \
 && systemctl mask systemd-sysctl.service proc-sys-fs-binfmt_misc.automount apt-daily.timer apt-daily-upgrade.timer
ENV container=docker
STOPSIGNAL SIGRTMIN+3
ENTRYPOINT ["/usr/local/sbin/boot.sh"]
