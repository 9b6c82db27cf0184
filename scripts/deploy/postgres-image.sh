# shellcheck shell=sh
# Runs on the data node. Prints the major and collation versions of the running Postgres' data, then those of another
# image, one per line. Prints only "stopped" if no server runs. The image gets neither the volume nor a network.
set -eu
image=@@IMAGE@@
server=$(@@FIND_SERVER@@)
if [ -z "$server" ]; then echo stopped; exit; fi

if ! docker image inspect "$image" >/dev/null 2>&1; then
  # Pull with the registry credentials that Nomad uses.
  config=$(mktemp -d)
  trap 'rm -rf "$config"' EXIT
  @@PRINT_DOCKER_CONFIG@@ >"$config/config.json"
  timeout @@PULL_SECONDS@@ docker --config "$config" pull --quiet "$image" >/dev/null
fi
docker exec "$server" sh -ec @@DATA_VERSIONS@@
docker run --rm --network none --entrypoint sh "$image" -ec @@IMAGE_VERSIONS@@
