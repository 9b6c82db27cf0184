/**
 * Containment tracks every process that the worker starts, so that all of them can be killed and confirmed dead, even
 * if they are detached, orphaned or forking continuously.
 */
import type { Duplex } from "node:stream";
import { createContainerContainment } from "./containment-container";
import { createProcessGroupContainment } from "./containment-group";
import { createHostContainment } from "./containment-host";
import type { LeaseLogger } from "./log";

export interface StartedWorker {
  /** The worker's PID as the lease program sees it. Right after the start, it may be the launcher's PID. */
  pid: number;
  /** Resolves with the worker's exit code, which is 128 + n if signal n ended it. */
  exited: Promise<{ code: number }>;
  /** The lease program's end of the channel to the worker's file descriptor 3. Set only if the caller requested one. */
  channel?: Duplex;
}

export interface WorkerProcessContainment {
  /** Returns why this containment cannot work here and how to fix that, or undefined if it works. */
  problem: () => string | undefined;
  /** Starts the worker. Throws if the command cannot be started, or if `problem` reports a problem. */
  start: (
    command: readonly string[],
    env: Readonly<Record<string, string | undefined>>,
    options?: { readonly channel?: boolean },
  ) => StartedWorker;
  /** Signals only the worker's main process. Does nothing if that process has exited. */
  signal: (name: NodeJS.Signals) => void;
  /** Kills all of the worker's processes, and resolves once the OS shows none alive. Zombies count as dead. */
  killAll: () => Promise<void>;
}

/**
 * Creates the containment of the given kind.
 * @param kind "container" uses the container's PID namespace, "host" creates a PID namespace for each start, and
 * "process-group" is for macOS, which has no namespaces
 */
export function createContainment(
  kind: "container" | "host" | "process-group",
  { log }: { log: LeaseLogger },
): WorkerProcessContainment {
  return {
    container: createContainerContainment,
    host: createHostContainment,
    "process-group": createProcessGroupContainment,
  }[kind](log);
}
