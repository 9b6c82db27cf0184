# restic from Debian's package. With access to Docker Hub, restic/restic works too (lab.sources in environments/lab.ts).
FROM debian:bookworm-slim
RUN apt-get update -q && apt-get install -y -q --no-install-recommends restic ca-certificates && rm -rf /var/lib/apt/lists/*
ENTRYPOINT ["restic"]
