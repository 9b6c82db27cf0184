/**
 * Keeps everything that the worker starts within reach, so "dead" can be
 * said with certainty: of the worker, and of what it started, detached, orphaned
 * or forking without end.
 */
import type { Duplex } from "node:stream";
import { containerContainment } from "./containment-container";
import { groupContainment } from "./containment-group";
import { hostContainment } from "./containment-host";
import type { Log } from "./log";

export interface StartedWorker {
  /** of the command as the host sees it; of what starts it, for the first moments */
  pid: number;
  /** 128 + n when signal n ended it */
  exited: Promise<{ code: number }>;
  /** the other end of the worker's descriptor 3, when it was asked for */
  channel?: Duplex;
}

export interface Containment {
  /** why it cannot work here, and how to fix it */
  problem: () => string | undefined;
  /** throws when the command cannot be started, or there is a problem */
  start: (
    command: readonly string[],
    env: Readonly<Record<string, string | undefined>>,
    options?: { readonly channel?: boolean },
  ) => StartedWorker;
  /** to the command itself; nothing when it has ended */
  signal: (name: NodeJS.Signals) => void;
  /** ends once the system shows that nothing that was started is alive; zombies are dead */
  killAll: () => Promise<void>;
}

/** @param kind "container": the PID namespace is ours alone; "host": each start gets one of its own; "process-group": for macOS, which has none */
export function createContainment(kind: "container" | "host" | "process-group", { log }: { log: Log }): Containment {
  return { container: containerContainment, host: hostContainment, "process-group": groupContainment }[kind](log);
}
