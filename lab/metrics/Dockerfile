# Prometheus from Debian's package. With access to Docker Hub, prom/prometheus works too (lab.sources in environments/lab.ts).
FROM debian:bookworm-slim
RUN apt-get update -q && apt-get install -y -q --no-install-recommends prometheus && rm -rf /var/lib/apt/lists/*
