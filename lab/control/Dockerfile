# Control server of the lab's tailnet: headscale, plus control-server.sh, which creates keys and assigns fixed addresses.
FROM headscale/headscale:main-f20f1f1 AS headscale

FROM debian:bookworm-slim
RUN apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends ca-certificates jq sqlite3 \
 && rm -rf /var/lib/apt/lists/*
COPY --from=headscale /ko-app/headscale /usr/local/bin/headscale
COPY control-server.sh /usr/local/bin/
ENTRYPOINT ["control-server.sh"]
