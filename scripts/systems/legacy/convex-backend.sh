# shellcheck shell=sh
# Describes the Convex backend on a port of the legacy host. Runs after process-functions.sh, with the login PATH.
# Prints "store server|sqlite", "page-size ROWS" and "available KIB", or nothing if no backend is visible.
# The backend's arguments contain its secret and its database password, so they never leave the host.
print_store() {
  if printf '%s\n' "$1" | grep -qE ' (--db|-d)[ =](postgres|mysql)'; then echo "store server"; else echo "store sqlite"; fi
}
print_page_size() { sed -n 's/^@@PAGE_SIZE_VARIABLE@@=/page-size /p'; }
sum_meminfo() { awk '/^(MemAvailable|SwapFree):/ { kib += $2 } END { if (NR) printf "available %.0f\n", kib }'; }
print_host_memory() {
  if [ "$(uname -s)" = Linux ]; then sum_meminfo </proc/meminfo; return; fi
  vm_stat 2>/dev/null | awk '/page size of/ { size = $8 } /^Pages (free|inactive|speculative):/ { pages += $3 }
    END { if (size) printf "available %.0f\n", pages * size / 1024 }'
}
port_of() { printf '%s\n' "$1" | sed -nE 's/.* (--port|-p)[ =]([0-9]+).*/\2/p' | grep . || echo 3210; }

found=$(matching convex-local-backend | while read -r pid args; do
  # A container's port is not the host's. Shells and editors that only mention the program are not backends.
  if in_container "$pid" 2>/dev/null || [ "$(port_of "$args")" != @@PORT@@ ]; then continue; fi
  case "$(ps -o comm= -p "$pid")" in *convex-local-ba*) ;; *) continue ;; esac
  print_store "$args"
  environment_of "$pid" 2>/dev/null | print_page_size
  print_host_memory
  break
done)
if [ -n "$found" ]; then printf '%s\n' "$found"; exit 0; fi

for container in $(docker ps --quiet --filter publish=@@PORT@@ 2>/dev/null </dev/null); do
  args=$(docker top "$container" -o pid,args 2>/dev/null </dev/null | grep convex-local-backend) || continue
  print_store "$args"
  docker exec "$container" env </dev/null | print_page_size
  docker exec "$container" cat /proc/meminfo </dev/null | sum_meminfo
  break
done
exit 0
