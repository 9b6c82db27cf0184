/**
 * Containment in a container, whose PID namespace the lease program has to itself. Every process except the init and
 * this program belongs to the worker, even if it was reparented. If this program is killed, the init exits, and the
 * kernel kills the entire namespace.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { WorkerProcessContainment } from "./containment-types";
import { spawnDetached, resolveCommandProgramPath, type SpawnedProcess } from "./containment-child";
import {
  isAlive,
  formatProcesses,
  readPidNamespace,
  listProcesses,
  readProcess,
  findProcfsProblem,
} from "./containment-processes";
import type { LeaseLogger } from "./log";

/** The kernel's fixed identifier of the initial PID namespace, which is the host's. */
const HOST_NAMESPACE = "pid:[4026531836]";
/** Init programs that exit when their child exits: Docker's, tini, Podman's and dumb-init. */
const SUPPORTED_INITS = ["docker-init", "tini", "tini-static", "catatonit", "dumb-init"];
/**
 * Interval between scans for surviving processes. A killed process dies within a few ms, and a scan takes under 1 ms.
 */
const POLL_INTERVAL_MS = 2;
/**
 * Time after a kill at which surviving processes are logged. They are then stuck in the kernel, or the machine is
 * stalled.
 */
const SLOW_KILL_WARNING_MS = 500;

const CONTAINER_FIX_MESSAGE =
  "Nothing is started, since everything here would be killed with the worker. " +
  "Run this program as the container's command, with an init (Nomad: init = true, Docker: " +
  "--init) and a PID namespace of its own (no pid_mode).";

/** Returns all live processes except the init and this program. */
const listOtherProcesses = () => listProcesses().filter((p) => p.pid !== 1 && p.pid !== process.pid && isAlive(p));

function findContainerProblem(): string | undefined {
  const procProblem = findProcfsProblem();
  if (procProblem) return procProblem;
  if (readPidNamespace("self") === HOST_NAMESPACE)
    return `this is the host's PID namespace, not a container's. ${CONTAINER_FIX_MESSAGE}`;
  const init = readProcess(1);
  if (process.pid !== 1 && (process.ppid !== 1 || !init || !SUPPORTED_INITS.includes(init.name))) {
    return `PID 1 is ${init?.name ?? "hidden"} and our parent is PID ${process.ppid}: the worker could outlive this program. ${CONTAINER_FIX_MESSAGE}`;
  }
  const foreignProcesses = listOtherProcesses();
  return foreignProcesses.length === 0
    ? undefined
    : `other processes are already running in this container: ${formatProcesses(foreignProcesses)}. ${CONTAINER_FIX_MESSAGE}`;
}

export function createProcessContainmentInContainer(log: LeaseLogger): WorkerProcessContainment {
  /**
   * Cached result of checking that the container has no other processes. The check runs only once, because the worker's
   * own processes would fail it later.
   */
  let cachedCheck: { problem: string | undefined } | undefined;
  let started: SpawnedProcess | undefined;

  const problem = () => (cachedCheck ??= { problem: findContainerProblem() }).problem;

  /**
   * Exits this program, which makes the container's init process exit too. The kernel then kills every process in the
   * container, regardless of its user.
   */
  const terminateContainer = (unkillable: string) => {
    log(
      "error",
      "kill-refused",
      `${unkillable} belongs to another user and cannot be killed: exiting, so that the kernel terminates the container`,
    );
    process.kill(process.pid, "SIGKILL");
    // Fallback for when this program is PID 1, which is immune to a SIGKILL from inside its own namespace.
    process.exit(137);
  };

  return {
    problem,
    start(command, env, options) {
      const why = problem();
      if (why) throw new Error(why);
      started = spawnDetached(resolveCommandProgramPath(command, env), env, "ignore", options);
      return started;
    },
    signal(name) {
      started?.child.kill(name);
    },
    async killAll() {
      // Kill nothing before the worker's first start: until then, the PID namespace is not verified to be free of
      // unrelated processes.
      if (!started) return;
      const began = performance.now();
      for (let warned = false; ; await sleep(POLL_INTERVAL_MS)) {
        // PID -1 signals all processes in one system call, so none can escape by forking.
        try {
          process.kill(-1, "SIGKILL");
        } catch {
          // No process is left to signal, which the scan below confirms.
        }
        const left = listOtherProcesses();
        if (left.length === 0) return;
        const protectedProcess = left.find((p) => !tryKill(p.pid));
        if (protectedProcess) terminateContainer(formatProcesses([protectedProcess]));
        if (!warned && performance.now() - began > SLOW_KILL_WARNING_MS) {
          warned = true;
          log(
            "warning",
            "kill-slow",
            `killed but still alive after ${SLOW_KILL_WARNING_MS} ms: ${formatProcesses(left)}`,
          );
        }
      }
    },
  };
}

/** Sends SIGKILL to a process, and returns false only if permission is denied. */
function tryKill(pid: number) {
  try {
    process.kill(pid, "SIGKILL");
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== "EPERM";
  }
}
