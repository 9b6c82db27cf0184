# shellcheck shell=sh
# Lists a machine's processes and workers. Runs over SSH on the app nodes and the legacy host, after base-functions.sh
# and process-functions.sh of scripts/systems/legacy. The function that loads this file documents the output.
# sockets PID: prints the number of the process's connections to the exchange, or "?" if it cannot be determined.
sockets() {
  exchange=$({ @@PRINT_EXCHANGE_ADDRESSES@@; } 2>/dev/null)
  if [ -n "$exchange" ] && peers=$(peers_of "$1" 2>/dev/null); then
    printf '%s\n' "$peers" | grep -cxF "$exchange"
  else
    echo '?'
  fi
}
list_parents
matching @@WORKER_PROGRAM@@ | while read -r pid args; do
  # Count only bun and node processes. The lease wrapper and its intermediate processes also have the worker's path in
  # their arguments.
  case "$args" in *@@LEASE_PROGRAM@@*) continue ;; *bun\ * | *node\ * | bun* | node*) ;; *) continue ;; esac
  allocation='?'
  if variables=$(environment_of "$pid" 2>/dev/null); then
    allocation=$(printf '%s\n' "$variables" | sed -n 's/^NOMAD_ALLOC_ID=//p' | head -n 1)
  fi
  count=$(sockets "$pid")
  # Skip a process that has exited since it was listed.
  if args_of "$pid" >/dev/null; then echo "worker $pid ${allocation:--} $count"; fi
done
