# The host that the platform moves away from: the app as hand-started processes, all of them doubles, behind an SSH server.
FROM oven/bun:1-debian AS bun

# The app keeps market data in a Postgres of the host.
FROM postgres:17-bookworm
LABEL gvfx.double=true
RUN apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends bash ca-certificates curl lsof openssh-server procps tini zsh \
 && rm -rf /var/lib/apt/lists/* /etc/ssh/ssh_host_*
COPY --from=bun /usr/local/bin/bun /usr/local/bin/bun
# With '*' the account is not locked: a key opens it, and no password does.
RUN useradd --create-home --shell /bin/bash --password '*' trader \
 && install -d -o trader -g trader /convex/data
COPY etc/ /etc/
COPY usr/ /usr/
COPY --chown=trader:trader checkout/ /home/trader/tv-goldviewfx/
RUN chmod 0755 /usr/local/bin/uv /usr/local/lib/legacy/*.sh /usr/local/lib/legacy/macos/* /home/trader/tv-goldviewfx/scripts/*.sh \
 && chown -R trader:trader /home/trader
EXPOSE 22 3000 3210 8787 9101
# tini reaps what the hand-started processes leave behind: a dead process must not count as running.
ENTRYPOINT ["/usr/bin/tini", "--", "/usr/local/lib/legacy/entry.sh"]
