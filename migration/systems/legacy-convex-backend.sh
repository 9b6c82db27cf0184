# shellcheck shell=sh
# Describes the Convex backend on a port of the legacy host. Runs after process-functions.sh, with the login PATH.
# Prints "store server|sqlite", "page-size ROWS", "arenas COUNT", "available KIB", "held KIB" and, on a Mac,
# "mac process|container"; or nothing if no backend is visible.
# The backend's arguments contain its secret and its database password, so they never leave the host.
print_store() {
  if printf '%s\n' "$1" | grep -qE ' (--db|-d)[ =](postgres|mysql)'; then echo "store server"; else echo "store sqlite"; fi
}
print_settings() { sed -n -e 's/^@@PAGE_SIZE_VARIABLE@@=/page-size /p' -e 's/^MALLOC_ARENA_MAX=/arenas /p'; }
# Reads /proc/meminfo and the status files of processes.
sum_linux_memory() {
  awk '/^(MemAvailable|SwapFree):/ { available += $2 }
    /^Name:/ { is_backend = $2 ~ /^convex-local-ba/ }
    is_backend && /^(RssAnon|VmSwap):/ { held += $2 }
    END { if (NR) printf "available %.0f\nheld %.0f\n", available, held }'
}
print_host_memory() {
  if [ "$(uname -s)" = Linux ]; then cat /proc/meminfo "/proc/$1/status" | sum_linux_memory; return; fi
  echo "mac process"
  # macOS keeps little memory free. It makes room by swapping other programs to files that it creates on demand.
  disk_kib=$(df -Pk / 2>/dev/null | awk 'NR == 2 { print $4 }')
  vm_stat 2>/dev/null | awk -v disk="${disk_kib:-0}" '/page size of/ { kib = $8 / 1024 }
    /^Pages (free|inactive|speculative):/ { free += $NF * kib }
    /^Pages (active|occupied by compressor):/ { used += $NF * kib }
    END { if (kib) printf "available %.0f\n", free + (used < disk / 2 ? used : disk / 2) }'
}
port_of() { printf '%s\n' "$1" | sed -nE 's/.* (--port|-p)[ =]([0-9]+).*/\2/p' | grep . || echo 3210; }

# A function, because bash 3.2, which is sh on macOS, cannot parse `case` inside a command substitution.
describe_process() {
  matching convex-local-backend | while read -r pid args; do
    # A container's port is not the host's. Shells and editors that only mention the program are not backends.
    if in_container "$pid" 2>/dev/null || [ "$(port_of "$args")" != @@PORT@@ ]; then continue; fi
    case "$(ps -o comm= -p "$pid")" in *convex-local-ba*) ;; *) continue ;; esac
    print_store "$args"
    environment_of "$pid" 2>/dev/null | print_settings
    print_host_memory "$pid"
    break
  done
}
found=$(describe_process)
if [ -n "$found" ]; then printf '%s\n' "$found"; exit 0; fi

for container in $(docker ps --quiet --filter publish=@@PORT@@ 2>/dev/null </dev/null); do
  args=$(docker top "$container" -o pid,args 2>/dev/null </dev/null | grep convex-local-backend) || continue
  print_store "$args"
  if [ "$(uname -s)" = Darwin ]; then echo "mac container"; fi
  docker exec "$container" env </dev/null | print_settings
  docker exec "$container" sh -c 'cat /proc/meminfo /proc/[0-9]*/status' 2>/dev/null </dev/null | sum_linux_memory
  break
done
exit 0
