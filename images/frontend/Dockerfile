# tv-goldviewfx-frontend: the production build, made from a checkout of the app.
#   node images/build.mjs --source <checkout> --only frontend --tag <tag>
# Next.js inlines NEXT_PUBLIC_* into what browsers download, so they are arguments of the build and
# must hold no secret. The proxy's API_TOKEN is given to the running container.
ARG BUN_IMAGE=oven/bun:1-debian
ARG NODE_IMAGE=node:22-bookworm-slim
# Base images of the download stages. `build.mjs --ca-file` substitutes ones that trust a proxy's CA.
ARG BUN_BUILD_IMAGE=oven/bun:1-debian
ARG NODE_BUILD_IMAGE=node:22-bookworm-slim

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
# The app depends on "latest" for Next.js and React, so only the lock file pins their versions.
RUN bun install --frozen-lockfile --linker hoisted --filter tv-goldviewfx-frontend --filter './packages/**' \
    && mkdir -p frontend/node_modules

FROM ${NODE_BUILD_IMAGE} AS build
WORKDIR /workspace
COPY --from=dependencies /workspace/node_modules ./node_modules
COPY --from=dependencies /workspace/frontend/node_modules ./frontend/node_modules
COPY --from=dependencies /workspace/packages ./packages
COPY packages ./packages
COPY package.json bun.lock tsconfig.base.json ./
COPY frontend ./frontend
ARG NEXT_PUBLIC_MARKET_GOLD_PAIRS
ARG NEXT_PUBLIC_MARKET_CRYPTO_PAIRS
ARG NEXT_PUBLIC_API_BASE_URL
ENV NODE_ENV=production NEXT_TELEMETRY_DISABLED=1
WORKDIR /workspace/frontend
# Type errors do not fail the build, as in the app's own image: the app's CI checks them. The image is made from the
# standalone output, which is set here in case the app's settings change.
RUN mv next.config.mjs next.config.app.mjs \
    && printf '%s\n' 'import app from "./next.config.app.mjs";' 'export default { ...app, output: "standalone", typescript: { ...app.typescript, ignoreBuildErrors: true } };' > next.config.mjs
# "google": the build downloads the app's fonts. "system": each font loader becomes a no-op, so the build needs no internet.
ARG FONTS=google
RUN case "$FONTS" in google) exit 0 ;; system) ;; *) echo "FONTS is $FONTS. Fix: use google or system" >&2; exit 1 ;; esac \
    && grep -rlZ next/font/google src | xargs -0r sed -i -E \
      's#^import (\{[^}]*\}) from .next/font/google.;?#const \1 = new Proxy({}, { get: () => () => ({ className: "", variable: "" }) });#'
# Without the catalog the pages would show the app's built-in pairs, without any error.
RUN test -n "$NEXT_PUBLIC_MARKET_GOLD_PAIRS" && test -n "$NEXT_PUBLIC_MARKET_CRYPTO_PAIRS" \
    || { echo "NEXT_PUBLIC_MARKET_GOLD_PAIRS and NEXT_PUBLIC_MARKET_CRYPTO_PAIRS must be given as build arguments (contracts/markets.ts)" >&2; exit 1; } \
    # Remove a developer's env files. Next.js would inline their NEXT_PUBLIC_* values, including a token.
    && rm -f .env* \
    && node ../node_modules/next/dist/bin/next build \
    && mkdir -p public /out/app/frontend/.next \
    # Collect the standalone output of `next build`. Its server.js replaces `next start`.
    && cp -a .next/standalone/. /out/app/ && cp -a .next/static /out/app/frontend/.next/static && cp -a public /out/app/frontend/public \
    # Use fixed timestamps, so that identical files always produce an identical layer.
    && find /out -exec touch --no-dereference --date=2020-01-01T00:00:00Z {} +

FROM ${NODE_IMAGE}
ENV NODE_ENV=production NEXT_TELEMETRY_DISABLED=1 HOSTNAME=0.0.0.0 PORT=3000 HOME=/tmp
COPY --from=build /out/ /
WORKDIR /app/frontend
USER 1000:1000
EXPOSE 3000
CMD ["node", "server.js"]
# The labels come last because they change with every commit, which would invalidate any later layer.
ARG REVISION=unknown
ARG SOURCE=https://github.com/nkgotcode/tv-goldviewfx
LABEL org.opencontainers.image.title=tv-goldviewfx-frontend \
      org.opencontainers.image.revision=${REVISION} \
      org.opencontainers.image.source=${SOURCE}
