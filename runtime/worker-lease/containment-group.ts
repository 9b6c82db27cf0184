/**
 * Containment for macOS, which has neither PID namespaces nor parent-death signals. The worker leads a process group,
 * in which a watchdog reads a pipe from this program. When the pipe closes, even because this program was killed, the
 * watchdog kills the group.
 *
 * A process that left the group is found by an inherited environment variable. This is weaker than a namespace: such a
 * process escapes if it also clears its environment, or if this program is killed.
 */
import { execFile, spawnSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import type { WorkerProcessContainment } from "./containment-types";
import { findSystemTool, spawnDetached, resolveCommandProgramPath, type SpawnedProcess } from "./containment-child";
import type { LeaseLogger } from "./log";
import { describeError } from "../shared/errors";

/** Environment variable that marks the worker's processes. Its value is unique to each start. */
const RUN_MARKER_VARIABLE = "WORKER_LEASE_RUN";
/**
 * Starts the watchdog, then executes the worker. The watchdog is not a child of the worker, and ignores termination
 * signals to the group. It runs in a new shell, so that ps does not show it as a second worker.
 */
const WATCHDOG_SCRIPT = `exec 8<&0; ( (trap '' HUP INT TERM USR1 USR2; exec /bin/sh -c 'read -r _; kill -KILL 0' <&8) >/dev/null 2>&1 3>&- & ); exec "$@" </dev/null 8<&-`;
/** Interval between scans for surviving processes. ps itself takes about 50 ms on a laptop. */
const POLL_INTERVAL_MS = 20;
/** Time after a kill at which surviving processes are logged. */
const SLOW_KILL_WARNING_MS = 500;
const PS_OPTIONS = { encoding: "latin1" as const, timeout: 10_000, maxBuffer: 256 * 2 ** 20 };
/** Makes ps list every process, with its environment after its arguments. */
const PS_ARGUMENTS = [
  "-A",
  "-ww",
  "-o",
  "pid=",
  "-o",
  "pgid=",
  "-o",
  "stat=",
  "-o",
  "args=",
  process.platform === "linux" ? "e" : "-E",
];

/**
 * Returns the PIDs of the live processes that are in the process group or have the marker variable.
 * @param listing output of ps
 * @param mark the marker as NAME=value
 * @throws Error if the listing lacks this process, and is therefore unreliable
 */
function parseLiveWorkerPids(listing: string, group: number, mark: string): number[] {
  const rows = listing.split("\n").map((line) => line.trim().split(/\s+/));
  if (!rows.some(([pid]) => Number(pid) === process.pid))
    throw new Error("the output of ps is unreliable: it does not list this process");
  return rows
    .filter(
      ([, pgid, state = "Z", ...words]) => !state.startsWith("Z") && (Number(pgid) === group || words.includes(mark)),
    )
    .map(([pid]) => Number(pid));
}

/** @param pid a negative value selects a process group */
function killIgnoringErrors(pid: number) {
  try {
    process.kill(pid, "SIGKILL");
  } catch {
    // The process has already exited. The next scan finds any process that is still alive.
  }
}

export function createProcessGroupContainment(log: LeaseLogger): WorkerProcessContainment {
  const ps = findSystemTool("ps") ?? "ps";
  /** The current worker. Cleared once all of its processes are confirmed dead. */
  let run: (SpawnedProcess & { mark: string }) | undefined;

  /** Kills the worker's processes that ps lists. Returns their PIDs or the ps error, or undefined if none is left. */
  async function killMembers({ pid, mark }: NonNullable<typeof run>): Promise<string | undefined> {
    try {
      const left = parseLiveWorkerPids((await promisify(execFile)(ps, PS_ARGUMENTS, PS_OPTIONS)).stdout, pid, mark);
      left.forEach(killIgnoringErrors);
      return left.join(", ") || undefined;
    } catch (error) {
      return `unknown (${describeError(error)})`;
    }
  }

  return {
    problem() {
      const { status, stdout } = spawnSync(ps, PS_ARGUMENTS, {
        ...PS_OPTIONS,
        env: { ...process.env, [RUN_MARKER_VARIABLE]: "probe" },
      });
      return status === 0 && stdout.includes(`${RUN_MARKER_VARIABLE}=probe`)
        ? undefined
        : `ps ${PS_ARGUMENTS.join(" ")} does not show processes with their environments, so the worker's termination could not be verified. ` +
            `Fix: allow this user to run that command and see process environments`;
    },
    start(command, env, options) {
      if (run) throw new Error("the previous worker's processes are still alive, so no new worker is started");
      const id = randomUUID();
      run = {
        ...spawnDetached(
          ["/bin/sh", "-c", WATCHDOG_SCRIPT, "worker-lease", ...resolveCommandProgramPath(command, env)],
          { ...env, [RUN_MARKER_VARIABLE]: id },
          "pipe",
          options,
        ),
        mark: `${RUN_MARKER_VARIABLE}=${id}`,
      };
      run.child.stdin?.on("error", () => {});
      return run;
    },
    signal: (name) => void run?.child.kill(name),
    async killAll() {
      const dying = run;
      if (!dying) return;
      // Kill the group before running ps, which is too slow for the deadline.
      killIgnoringErrors(-dying.pid);
      const began = performance.now();
      for (let warned = false, left; (left = await killMembers(dying)) !== undefined; await sleep(POLL_INTERVAL_MS)) {
        if (warned || performance.now() - began <= SLOW_KILL_WARNING_MS) continue;
        warned = true;
        log("warning", "kill-slow", `killed but still alive after ${SLOW_KILL_WARNING_MS} ms: ${left}`);
      }
      dying.child.stdin?.destroy();
      if (run === dying) run = undefined;
    },
  };
}
