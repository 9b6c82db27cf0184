/**
 * For macOS, which has neither PID namespaces nor death signals. The command leads a process group, and a watchdog in
 * that group reads a pipe from us. When the pipe closes, even because we were killed, the watchdog kills the group.
 *
 * A process that left the group is found by a variable that it inherited. That is weaker than a namespace: one that
 * also dropped its environment is not found, and none is looked for after we were killed.
 */
import { execFile, spawnSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import type { Containment } from "./containment";
import { findSystemTool, spawnDetached, resolveCommand, type SpawnedProcess } from "./containment-child";
import { describeError, type Log } from "./log";

/** Its value differs with each start. */
const RUN_MARKER_VARIABLE = "WORKER_LEASE_RUN";
/** The watchdog is no child of the command, and outlasts a signal to the whole group. A shell of its own, so that ps does not show it as a second worker. */
const WATCHDOG_SCRIPT = `exec 8<&0; ( (trap '' HUP INT TERM USR1 USR2; exec /bin/sh -c 'read -r _; kill -KILL 0' <&8) >/dev/null 2>&1 3>&- & ); exec "$@" </dev/null 8<&-`;
/** ps takes some 50 ms on a laptop. */
const POLL_INTERVAL_MS = 20;
/** When dying takes longer than this, log what we wait for. */
const SLOW_KILL_WARNING_MS = 500;
const PS_OPTIONS = { encoding: "latin1" as const, timeout: 10_000, maxBuffer: 256 * 2 ** 20 };
/** Every process, with its environment after its arguments. */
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
 * @param listing of ps
 * @param mark NAME=value
 * @returns PIDs
 * @throws Error when the listing lacks this process: then it proves nothing
 */
export function parseLiveWorkerPids(listing: string, group: number, mark: string): number[] {
  const rows = listing.split("\n").map((line) => line.trim().split(/\s+/));
  if (!rows.some(([pid]) => Number(pid) === process.pid)) throw new Error("ps does not list this process");
  return rows
    .filter(
      ([, pgid, state = "Z", ...words]) => !state.startsWith("Z") && (Number(pgid) === group || words.includes(mark)),
    )
    .map(([pid]) => Number(pid));
}

/** @param pid negative for a group */
function killIgnoringErrors(pid: number) {
  try {
    process.kill(pid, "SIGKILL");
  } catch {
    // It has ended. A process that must be dead is looked at again.
  }
}

export function groupContainment(log: Log): Containment {
  const ps = findSystemTool("ps") ?? "ps";
  /** until everything of it was seen dead */
  let run: (SpawnedProcess & { mark: string }) | undefined;

  /** @returns what may still be alive */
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
        : `ps ${PS_ARGUMENTS.join(" ")} does not show processes with their environments, so the worker's termination could not be verified. Fix: make it work for this user`;
    },
    start(command, env, options) {
      if (run) throw new Error("the previous worker's processes are still alive, so no new worker is started");
      const id = randomUUID();
      run = {
        ...spawnDetached(
          ["/bin/sh", "-c", WATCHDOG_SCRIPT, "worker-lease", ...resolveCommand(command, env)],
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
      // Before ps is asked: the deadline does not wait for it.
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
