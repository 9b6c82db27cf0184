# A manually provisioned machine: Consul and Nomad at their packages' paths, with the operator's own systemd units.
# constructs/lab/existing.ts adds each machine's configuration. Without one, an agent does not start.
FROM gvfx-lab/tailnet-node:lab
# git is for the laptop's checkout of the app, and dnsmasq for serve-releases.sh.
RUN apt-get update -q && apt-get install -y -q --no-install-recommends git dnsmasq-base && rm -rf /var/lib/apt/lists/*
COPY usr/ /usr/
RUN mv /usr/local/bin/nomad /usr/local/bin/consul /usr/bin/ \
 && useradd --system --user-group --home-dir /opt/consul --create-home --shell /usr/sbin/nologin consul \
 && systemctl enable consul.service nomad.service
