# Prometheus from Debian's package. Built only if lab.sources names it, as environment files of earlier releases do.
FROM debian:bookworm-slim
RUN apt-get update -q && apt-get install -y -q --no-install-recommends prometheus && rm -rf /var/lib/apt/lists/*
