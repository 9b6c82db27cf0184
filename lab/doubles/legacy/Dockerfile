# Double of the legacy host: an SSH server, and doubles of the app's manually started processes.
# An image of the real Convex backend, to run instead of the Convex double. The default contains none.
ARG CONVEX_IMAGE=postgres:17-bookworm

FROM oven/bun:1-debian AS bun

# Takes the backend's shared libraries too, because it may need a newer glibc than this host has. The link to
# their loader keeps the process's name, by which the data move finds the backend.
FROM ${CONVEX_IMAGE} AS convex
RUN mkdir -p /export/loader && if [ -e /convex/convex-local-backend ]; then \
      cp -L /convex/convex-local-backend $(ldd /convex/convex-local-backend | grep -o '/[^ ]*') /export/ \
      && cd /export/loader && ln -s ../ld-linux* convex-local-backend; \
    fi && chmod -R a+rx /export

# The app stores market data in a Postgres server on the same host.
FROM postgres:17-bookworm
LABEL gvfx.double=true
RUN apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends bash ca-certificates curl lsof openssh-server procps tini zsh \
 && rm -rf /var/lib/apt/lists/* /etc/ssh/ssh_host_*
COPY --from=bun /usr/local/bin/bun /usr/local/bin/bun
COPY --from=convex /export/ /usr/local/lib/convex/
# The password hash '*' disables password logins without locking the account, so SSH keys work.
RUN useradd --create-home --shell /bin/bash --password '*' trader \
 && install -d -o trader -g trader /convex/data
COPY etc/ /etc/
COPY usr/ /usr/
COPY --chown=trader:trader checkout/ /home/trader/tv-goldviewfx/
RUN chmod 0755 /usr/local/bin/uv /usr/local/lib/legacy/*.sh /usr/local/lib/legacy/macos/* /home/trader/tv-goldviewfx/scripts/*.sh \
 && chown -R trader:trader /home/trader
EXPOSE 22 3000 3210 8787 9101
# tini reaps orphaned processes, so that a zombie does not count as running.
ENTRYPOINT ["/usr/bin/tini", "--", "/usr/local/lib/legacy/entry.sh"]
