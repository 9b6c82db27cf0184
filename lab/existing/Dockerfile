# A manually provisioned machine: Consul and Nomad at their packages' paths, with the operator's own systemd units.
# lab/constructs/existing.ts adds each machine's configuration. Without one, an agent does not start.
FROM docker:29-dind AS docker

FROM gvfx-lab/tailnet-node:lab
# git is for the laptop's checkout of the app, and dnsmasq for serve-releases.sh. ufw starts disabled.
RUN apt-get update -q && apt-get install -y -q --no-install-recommends git dnsmasq-base nftables ufw \
 && rm -rf /var/lib/apt/lists/* /etc/containerd/config.toml /usr/bin/docker-init
# Replace Debian's engine with a current one. Without a storage driver in its settings, it uses containerd's store.
COPY --from=docker /usr/local/bin/containerd* /usr/local/bin/ctr /usr/local/bin/docker /usr/local/bin/docker-init /usr/bin/
COPY --from=docker /usr/local/bin/dockerd /usr/local/bin/docker-proxy /usr/local/bin/runc /usr/sbin/
COPY --from=docker /usr/local/libexec/docker/ /usr/local/libexec/docker/
RUN sed -i /storage-driver/d /etc/docker/daemon.json
COPY usr/ /usr/
RUN mv /usr/local/bin/nomad /usr/local/bin/consul /usr/bin/ \
 && useradd --system --user-group --home-dir /opt/consul --create-home --shell /usr/sbin/nologin consul \
 && systemctl enable consul.service nomad.service
