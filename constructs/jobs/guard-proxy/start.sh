#!/bin/sh
# start.sh COMMAND...: replaces itself with COMMAND, so that COMMAND receives the signals and decides the exit status.
# HAProxy runs in the background, and ends with the container.
set -eu
# Run a copy, because Nomad's data directory may be mounted with noexec.
folder=$(mktemp -d)
cp @@FOLDER@@/* "$folder"

guard() {
  # Until the program listens on loopback, the published ports refuse connections, as its own would.
  # shellcheck disable=SC2043 # The placeholder becomes a list.
  for port in @@HEX_PORTS@@; do
    tries=0
    until grep -q " 0100007F:$port 00000000:0000 0A " /proc/net/tcp; do
      tries=$((tries + 1))
      [ $tries != 300 ] || echo "guard proxy: the port stays closed until the program listens on 127.0.0.1:$((0x$port))" >&2
      sleep 0.2
    done
  done
  while :; do
    env -i USER_ID="$(id -u)" FOLDER="$folder" \
      "$folder/loader" --library-path "$folder" "$folder/haproxy" -db -f @@CONFIG_FILE@@ ||
      echo "guard proxy: HAProxy exited with status $?, and restarts in 1 s" >&2
    sleep 1
  done
}

guard &
exec "$@"
