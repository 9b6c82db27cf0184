#!/usr/bin/env bash
# convex-backend.sh serve|admin-key: runs Convex, or prints an admin key, with the variables of convex/.env.
# Uses the real backend on SQLite if the image contains it (GVFX_LAB_CONVEX), and otherwise the double.
set -euo pipefail

ROOT_DIR="$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)"
REAL_DIR=/usr/local/lib/convex

backend=("$REAL_DIR/convex-local-backend")
if [ ! -e "${backend[0]}" ]; then
  if [ "$1" = admin-key ]; then exec bun run "$ROOT_DIR/convex/generate-admin-key.js"; fi
  exec bun run "$ROOT_DIR/convex/main.js"
fi

# A backend that needs newer libraries than this host's runs with those of its own image.
if ! "${backend[@]}" --version >/dev/null 2>&1; then
  backend=("$REAL_DIR/loader/convex-local-backend" --library-path "$REAL_DIR" "${backend[@]}")
fi

instance=(--instance-name "$INSTANCE_NAME" --instance-secret "$INSTANCE_SECRET")
if [ "$1" = admin-key ]; then exec "${backend[@]}" keygen admin-key "${instance[@]}"; fi
# The data move requires a page that holds a large table, because SQLite reloads the table for each page.
export EXPORT_WORKER_PAGE_SIZE=${EXPORT_WORKER_PAGE_SIZE:-10000000}
exec "${backend[@]}" --port "${DOUBLE_API_PORT:-3210}" --site-proxy-port "${DOUBLE_SITE_PORT:-3211}" "${instance[@]}" \
  --disable-beacon --local-storage /convex/data/convex_local_storage /convex/data/convex_local_backend.sqlite3
