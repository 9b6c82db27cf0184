/** Finds the workers in a machine's process list, and counts their connections to the exchange. */
import { isIP } from "node:net";
import { loadShellScript } from "../../../constructs/shell-script";
import { quoteShellWord, shellCode } from "../../../contracts/shell";
import { WORKER_LEASE_WRAPPER_NAME } from "../../../scripts/systems/legacy/connect";
import {
  PROCESS_INSPECTION_SHELL_FUNCTIONS,
  isDescendant,
  parseParentPids,
} from "../../../scripts/systems/legacy/processes";
import { DATABASE_WRITER_ENTRY_FILES } from "../../../scripts/systems/legacy/types";
import type { WorkerProcess } from "../clients";

/**
 * Returns a shell script that prints "process PID PARENT" for every process, and "worker PID ALLOCATION SOCKETS" for
 * each worker process. ALLOCATION is "-" outside Nomad, and SOCKETS counts established TCP connections to the exchange.
 * Either is "?" if it cannot be read.
 * @param exchange the exchange's host names or IPv4 addresses
 */
export function buildListWorkersScript(exchange: readonly string[]): string {
  const lookups = exchange.map((host) => `${isIP(host) ? "echo" : "addresses_of"} ${quoteShellWord(host)}`);
  const script = loadShellScript("migration/cutover/adapters/list-workers.sh", {
    PRINT_EXCHANGE_ADDRESSES: shellCode([...lookups, ":"].join("; ")),
    WORKER_PROGRAM: DATABASE_WRITER_ENTRY_FILES.worker,
    LEASE_PROGRAM: WORKER_LEASE_WRAPPER_NAME,
  });
  return `${PROCESS_INSPECTION_SHELL_FUNCTIONS}\n${script.trimEnd()}`;
}

/**
 * Parses the output of `buildListWorkersScript`. A worker's child processes count as part of that worker.
 * @param machine the machine's name, used in messages
 * @throws Error if the machine hides processes, or a worker's side cannot be determined
 */
export function parseWorkerList(lines: readonly string[], machine: string): WorkerProcess[] {
  const words = lines.map((line) => line.split(" "));
  const parents = parseParentPids(words, machine);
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
