/** Finds the workers in a machine's process list, and counts their connections to the exchange. */
import { isIP } from "node:net";
import { quoted } from "../../../../contracts/shell";
import { LEASE_PROGRAM } from "../../../systems/legacy/connect";
import { PROCESS_FUNCTIONS, isDescendant, parseParents } from "../../../systems/legacy/processes";
import { PROGRAMS } from "../../../systems/legacy/types";
import type { WorkerProcess } from "../world";

/**
 * Returns a shell script that prints "process PID PARENT" for every process, and "worker PID ALLOCATION SOCKETS" for
 * each worker process. ALLOCATION is "-" outside Nomad, and SOCKETS counts established TCP connections to the exchange.
 * Either is "?" if it cannot be read.
 * @param exchange the exchange's host names or IPv4 addresses
 */
export function writersScript(exchange: readonly string[]): string {
  const lookups = exchange.map((host) => `${isIP(host) ? "echo" : "addresses_of"} ${quoted(host)}`);
  return `${PROCESS_FUNCTIONS}
sockets() {
  exchange=$({ ${[...lookups, ":"].join("; ")}; } 2>/dev/null)
  if [ -n "$exchange" ] && peers=$(peers_of "$1" 2>/dev/null); then printf '%s\\n' "$peers" | grep -cxF "$exchange"; else echo '?'; fi
}
list_parents
matching ${PROGRAMS.worker} | while read -r pid args; do
  # The lease's own program names the worker in its arguments, and so does what it starts on the way.
  case "$args" in *${LEASE_PROGRAM}*) continue ;; *bun\\ * | *node\\ * | bun* | node*) ;; *) continue ;; esac
  allocation='?'
  if variables=$(environment_of "$pid" 2>/dev/null); then allocation=$(printf '%s\\n' "$variables" | sed -n 's/^NOMAD_ALLOC_ID=//p' | head -n 1); fi
  count=$(sockets "$pid")
  # It may have ended since it was listed.
  if args_of "$pid" >/dev/null; then echo "worker $pid \${allocation:--} $count"; fi
done`;
}

/**
 * Parses the output of `workerListScript`. A worker's child processes count as part of that worker.
 * @param machine the machine's name, used in messages
 * @throws Error if the machine hides processes, or a worker's side cannot be determined
 */
export function parseWriters(lines: readonly string[], machine: string): WorkerProcess[] {
  const words = lines.map((line) => line.split(" "));
  const parents = parseParents(words, machine);
  const workers = words
    .filter(([kind]) => kind === "worker")
    .map(([, pid, allocation, sockets]) => ({ pid: Number(pid), allocation, sockets: Number(sockets) }));
  return workers
    .filter((worker) => !workers.some((other) => other !== worker && isDescendant(worker.pid, other.pid, parents)))
    .map(({ pid, allocation }) => {
      if (allocation === "?")
        throw new Error(
          `a worker runs as process ${pid}, and its environment cannot be read, so it may be legacy's or Nomad's. ` +
            `Fix: log in to ${machine} as that process's user, or allow sudo without a password`,
        );
      const sockets = workers
        .filter((other) => isDescendant(other.pid, pid, parents))
        .reduce((total, other) => total + other.sockets, 0);
      return {
        side: allocation === "-" ? "legacy" : "nomad",
        where: allocation === "-" ? `${machine}, process ${pid}` : `${machine}, allocation ${allocation.slice(0, 8)}`,
        exchangeSockets: Number.isNaN(sockets) ? undefined : sockets,
      };
    });
}
