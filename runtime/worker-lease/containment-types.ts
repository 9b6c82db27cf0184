/** How the lease program starts and kills the worker's processes. */
import type { Duplex } from "node:stream";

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
