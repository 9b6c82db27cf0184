# tv-goldviewfx-backend: the API and the worker, built from a checkout of the app.
#   node images/build.mjs --source <checkout> --only backend --tag <tag>
# Each Nomad job sets its command: `bun run src/api/server.ts` or `bun run src/jobs/worker.ts`.
ARG BUN_IMAGE=oven/bun:1-debian
# Base image of the download stages. `build.mjs --ca-file` substitutes one that trusts a proxy's CA.
ARG BUN_BUILD_IMAGE=oven/bun:1-debian

# The files that the install reads, so that a source change reuses the cached package layer.
# A path that ends in [x] is optional.
FROM ${BUN_BUILD_IMAGE} AS manifests
COPY package.json bun.lock bunfig.tom[l] /manifests/
COPY backend/package.json /manifests/backend/
COPY frontend/package.json /manifests/frontend/
COPY packages /manifests/packages
COPY bun.lock patche[s] /manifests/patches/
RUN find /manifests/packages ! -type d ! -name package.json -delete && find /manifests -type d -empty -delete

FROM ${BUN_BUILD_IMAGE} AS dependencies
WORKDIR /workspace
COPY --from=manifests /manifests/ ./
# The frontend's dependencies are omitted. Install scripts run only if the app declares that it needs some.
RUN bun install --frozen-lockfile --production --linker hoisted --filter tv-goldviewfx-backend --filter './packages/**' \
      $(grep -q '"trustedDependencies"' bun.lock || echo --ignore-scripts) \
    # backend/node_modules holds the packages whose version differs from the rest of the workspace.
    && mkdir -p backend/node_modules /packages/app \
    && mv node_modules packages /packages/ && mv backend/node_modules /packages/app/node_modules \
    # Use fixed timestamps, so that identical packages always produce an identical layer.
    && find /packages -exec touch --no-dereference --date=2020-01-01T00:00:00Z {} +

FROM ${BUN_BUILD_IMAGE} AS source
COPY tsconfig.base.json /source/
COPY backend/package.json backend/tsconfig.json backend/bunfig.tom[l] /source/app/
COPY packages /source/packages
COPY backend/scripts /source/app/scripts
COPY backend/src /source/app/src
# Normalize timestamps and permissions, which differ between checkouts (clone time, umask).
RUN chmod -R u=rwX,go=rX /source && find /source -exec touch --no-dereference --date=2020-01-01T00:00:00Z {} +

FROM ${BUN_IMAGE}
# "chromium" adds the browser of TradingView's browser mode. gvfx sets it from the environment's tuning.
ARG BROWSER=none
RUN case "$BROWSER" in none) exit 0 ;; chromium) ;; *) echo "BROWSER is $BROWSER. Fix: use none or chromium" >&2; exit 1 ;; esac \
    && apt-get update -q && apt-get install -y -q --no-install-recommends chromium && rm -rf /var/lib/apt/lists/*
# Bun and the app's clients write caches to HOME, and /tmp is the user's only writable directory.
ENV NODE_ENV=production HOME=/tmp
# Module resolution searches /app/node_modules before /node_modules, so the backend's own versions take precedence.
COPY --from=dependencies /packages/ /
COPY --from=source /source/ /
WORKDIR /app
# oven/bun's own user, given by UID, because the container engine cannot verify from a name that it is not root.
USER 1000:1000
EXPOSE 8787
CMD ["bun", "run", "src/api/server.ts"]
# The labels come last because they change with every commit, which would invalidate any later layer.
ARG REVISION=unknown
ARG SOURCE=https://github.com/nkgotcode/tv-goldviewfx
LABEL org.opencontainers.image.title=tv-goldviewfx-backend \
      org.opencontainers.image.revision=${REVISION} \
      org.opencontainers.image.source=${SOURCE}
