FROM oven/bun:1-debian
LABEL gvfx.double=true
# libfaketime is only for the clock jump drill: a container shares the host's wall clock, which must not be changed.
RUN apt-get update && apt-get install -y --no-install-recommends libfaketime && rm -rf /var/lib/apt/lists/* && ln -s /usr/lib/*/faketime/libfaketime.so.1 /usr/local/lib/libfaketime.so.1
# Version reported in responses. It also gives two healthy images different digests.
ARG LAB_VERSION=1
# Fault to inject, for testing deploys (see faults.ts).
ARG LAB_FAULT=none
RUN case "$LAB_FAULT" in none|crash|unhealthy|half) ;; *) echo "LAB_FAULT is $LAB_FAULT: use none, crash, unhealthy or half" >&2; exit 1 ;; esac
ENV NODE_ENV=production HOME=/tmp LAB_VERSION=$LAB_VERSION LAB_FAULT=$LAB_FAULT
WORKDIR /app
COPY scripts ./scripts
COPY src ./src
USER 1000:1000
EXPOSE 8787
CMD ["bun", "run", "src/api/server.ts"]
