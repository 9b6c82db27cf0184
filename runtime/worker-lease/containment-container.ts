/**
 * In a container, the PID namespace is ours: the worker started every process in it
 * except the init and ourselves, even one that has another parent by now. When we are
 * killed, the init ends, and the kernel ends the whole namespace with it.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { Containment } from "./containment";
import { spawnDetached, resolveCommand, type SpawnedProcess } from "./containment-child";
import {
  isAlive,
  formatProcesses,
  readPidNamespace,
  listProcesses,
  readProcess,
  findProcfsProblem,
} from "./containment-processes";
import type { Log } from "./log";

/** The kernel's own number for the first PID namespace: the host's. */
const HOST_NAMESPACE = "pid:[4026531836]";
/** Inits that end when the program that they started ends: Docker's, tini, Podman's, dumb-init. */
const SUPPORTED_INITS = ["docker-init", "tini", "tini-static", "catatonit", "dumb-init"];
/** Between two looks, in milliseconds: a killed process is gone within a few, and a look costs less than one. */
const POLL_INTERVAL_MS = 2;
/** When dying takes longer than this, log which processes we wait for: they are stuck in the kernel, or the machine is. */
const SLOW_KILL_WARNING_MS = 500;

const CONTAINER_FIX_MESSAGE =
  "Nothing is started, since everything here would be killed with the worker. Run this program as the container's command, with an init (Nomad: init = true, Docker: --init) and a PID namespace of its own (no pid_mode).";

/** Every process but the init and ourselves. */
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

export function containerContainment(log: Log): Containment {
  /** looked at only once: later the worker is here */
  let cachedCheck: { problem: string | undefined } | undefined;
  let started: SpawnedProcess | undefined;

  const problem = () => (cachedCheck ??= { problem: findContainerProblem() }).problem;

  /** Ends us, and with us the init and every process: the kernel needs no permission. */
  const terminateContainer = (unkillable: string) => {
    log(
      "error",
      "kill-refused",
      `${unkillable} belongs to another user and cannot be killed: exiting, so that the kernel terminates the container`,
    );
    process.kill(process.pid, "SIGKILL");
    // Not even SIGKILL reaches a PID 1 from within.
    process.exit(137);
  };

  return {
    problem,
    start(command, env, options) {
      const why = problem();
      if (why) throw new Error(why);
      started = spawnDetached(resolveCommand(command, env), env, "ignore", options);
      return started;
    },
    signal(name) {
      started?.child.kill(name);
    },
    async killAll() {
      // Not only for speed: before a start, it was not checked whose namespace this is.
      if (!started) return;
      const began = performance.now();
      for (let warned = false; ; await sleep(POLL_INTERVAL_MS)) {
        // One call for all: the kernel allows no fork in between, so no process escapes.
        try {
          process.kill(-1, "SIGKILL");
        } catch {
          // No process is left; the next lines find that out.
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

function tryKill(pid: number) {
  try {
    process.kill(pid, "SIGKILL");
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== "EPERM";
  }
}
