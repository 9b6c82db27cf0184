/** Connection draining for a server that exits immediately on SIGTERM. */

export const DRAIN_SCRIPT_PATH = "local/drain.sh";

/** A wrapper, run as `drain.sh PORT COMMAND…`, that delays SIGTERM until the port has no open connections. */
export const DRAIN_SCRIPT = `#!/bin/sh
set -u
port=$(printf '%04X' "$1")
shift
busy() { cat /proc/net/tcp /proc/net/tcp6 2>/dev/null | grep -Eq "^ *[0-9]+: [0-9A-F]+:$port [0-9A-F]+:[0-9A-F]{4} 01 "; }
drain() {
  trap '' TERM INT
  echo "drain: waiting for calls in flight" >&2
  while kill -0 "$child" 2>/dev/null && busy; do sleep 0.2; done
  kill -TERM "$child" 2>/dev/null
}
trap drain TERM INT
"$@" &
child=$!
# The first wait ends when a signal was handled; the second has the command's own status.
wait "$child"
status=$?
if kill -0 "$child" 2>/dev/null; then wait "$child"; status=$?; fi
exit "$status"
`;
