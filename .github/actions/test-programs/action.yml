name: test programs
description: The real programs that the tests drive, from their official images and Ubuntu's packages
runs:
  using: composite
  steps:
    - shell: bash
      run: |
        sudo apt-get update --quiet
        sudo apt-get install --quiet --yes --no-install-recommends age haproxy iptables lsof nftables postgresql tini zsh
        copy() { sudo bash .ci/copy-from-image.sh "$1" "$2" /usr/local/bin; }
        copy hashicorp/nomad:2.1.1 /bin/nomad
        copy hashicorp/consul:2.1.1 /bin/consul
        copy hashicorp/vault:2.0.1 /bin/vault
        copy oven/bun:1-debian /usr/local/bin/bun
        copy restic/restic:0.18.1 /usr/bin/restic
        copy pgsty/silo:RELEASE.2026-11-12T00-00-00Z /usr/bin/silo
        copy pgsty/silo:RELEASE.2026-11-12T00-00-00Z /usr/bin/mc
        sudo ln -s silo /usr/local/bin/minio
        copy prom/prometheus:v3.14.0 /bin/promtool
        copy prom/prometheus:v3.14.0 /bin/prometheus
        for image in debian:bookworm-slim registry:3 postgres:17-bookworm pgsty/silo:RELEASE.2026-11-12T00-00-00Z; do
          docker pull --quiet "$image"
        done
    # The containment tests run a worker from the checkout as "nobody", in a user namespace.
    - shell: bash
      run: |
        sudo sysctl --write kernel.apparmor_restrict_unprivileged_userns=0
        chmod o+x "$HOME"
    # GitHub guarantees only 14 GB of disk space, and the tests' images come on top of the lab's own needs.
    - if: runner.environment == 'github-hosted'
      shell: bash
      run: sudo rm -rf /usr/local/lib/android /usr/share/dotnet /usr/local/.ghcup /opt/hostedtoolcache/CodeQL
