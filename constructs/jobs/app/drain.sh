#!/bin/sh
# Usage: drain.sh PORT COMMAND...
#
# The API task's entrypoint. It runs the command, and on SIGTERM waits until the port has no open connections before it
# forwards the signal. By then the allocation has left service discovery, and the gateway closes its connection after
# each response, so every open connection is a request in flight. It also waits for writes whose connection is gone,
# which runtime/app-preload marks with a file. Nomad's kill timeout limits the wait.
#
# Changing anything but a comment line restarts the API at the next deploy.
set -u
port=$(printf '%04X' "$1")
shift
# Succeeds while the port has an established connection. /proc/net/tcp lists local ports in hex, and state 01 is
# ESTABLISHED (Documentation/networking/proc_net_tcp.rst in Linux).
# shellcheck disable=SC2317 # Called by the trap handler.
busy() { cat /proc/net/tcp /proc/net/tcp6 2>/dev/null | grep -Eq "^ *[0-9]+: [0-9A-F]+:$port [0-9A-F]+:[0-9A-F]{4} 01 "; }
# shellcheck disable=SC2317 # Called by the trap.
drain() {
  trap '' TERM INT
  echo "drain: waiting for calls in flight" >&2
  while kill -0 "$child" 2>/dev/null && { busy || [ -e "${GVFX_WORK_FOLDER:-}/busy" ]; }; do sleep 0.2; done
  kill -TERM "$child" 2>/dev/null
}
trap drain TERM INT
"$@" &
child=$!
# A trapped signal interrupts the first wait. The second then returns the command's exit status.
wait "$child"
status=$?
if kill -0 "$child" 2>/dev/null; then wait "$child"; status=$?; fi
exit "$status"
