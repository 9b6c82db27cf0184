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
import { findTool, launch, resolved } from "./containment-child.mjs";
import { describe } from "./log.mjs";

/** Its value differs with each start. */
const MARK = "WORKER_LEASE_RUN";
/** The watchdog is no child of the command, and outlasts a signal to the whole group. A shell of its own, so that ps does not show it as a second worker. */
const WATCHDOG = `exec 8<&0; ( (trap '' HUP INT TERM USR1 USR2; exec /bin/sh -c 'read -r _; kill -KILL 0' <&8) >/dev/null 2>&1 3>&- & ); exec "$@" </dev/null 8<&-`;
/** ps takes some 50 ms on a laptop. */
const LOOK_EVERY_MS = 20;
/** When dying takes longer than this, log what we wait for. */
const SAY_AFTER_MS = 500;
const PS_OPTIONS = { encoding: /** @type {const} */ ("latin1"), timeout: 10_000, maxBuffer: 256 * 2 ** 20 };
/** Every process, with its environment after its arguments. */
const PS_ARGUMENTS = ["-A", "-ww", "-o", "pid=", "-o", "pgid=", "-o", "stat=", "-o", "args=", process.platform === "linux" ? "e" : "-E"];

/**
 * @param {string} listing of ps @param {number} group @param {string} mark NAME=value @returns {number[]} PIDs
 * @throws Error when the listing lacks this process: then it proves nothing
 */
export function livingMembers(listing, group, mark) {
  const rows = listing.split("\n").map((line) => line.trim().split(/\s+/));
  if (!rows.some(([pid]) => Number(pid) === process.pid)) throw new Error("ps does not list this process");
  return rows.filter(([, pgid, state = "Z", ...words]) => !state.startsWith("Z") && (Number(pgid) === group || words.includes(mark))).map(([pid]) => Number(pid));
}

/** @param {number} pid negative for a group */
function kill(pid) {
  try {
    process.kill(pid, "SIGKILL");
  } catch {
    // It has ended. A process that must be dead is looked at again.
  }
}

/** @param {import("./log.mjs").Log} log @returns {import("./containment.mjs").Containment} */
export function groupContainment(log) {
  const ps = findTool("ps") ?? "ps";
  /** @type { (ReturnType<typeof launch> & { mark: string }) | undefined } until everything of it was seen dead */
  let run;

  /** @param {NonNullable<typeof run>} dying @returns {Promise<string | undefined>} what may still be alive */
  async function killMembers({ pid, mark }) {
    try {
      const left = livingMembers((await promisify(execFile)(ps, PS_ARGUMENTS, PS_OPTIONS)).stdout, pid, mark);
      left.forEach(kill);
      return left.join(", ") || undefined;
    } catch (error) {
      return `unknown (${describe(error)})`;
    }
  }

  return {
    problem() {
      const { status, stdout } = spawnSync(ps, PS_ARGUMENTS, { ...PS_OPTIONS, env: { ...process.env, [MARK]: "probe" } });
      return status === 0 && stdout.includes(`${MARK}=probe`) ? undefined : `ps ${PS_ARGUMENTS.join(" ")} does not show processes with their environments, so the worker's termination could not be verified. Fix: make it work for this user`;
    },
    start(command, env, options) {
      if (run) throw new Error("the previous worker's processes are still alive, so no new worker is started");
      const id = randomUUID();
      run = { ...launch(["/bin/sh", "-c", WATCHDOG, "worker-lease", ...resolved(command, env)], { ...env, [MARK]: id }, "pipe", options), mark: `${MARK}=${id}` };
      run.child.stdin?.on("error", () => {});
      return run;
    },
    signal: (name) => void run?.child.kill(name),
    async killAll() {
      const dying = run;
      if (!dying) return;
      // Before ps is asked: the deadline does not wait for it.
      kill(-dying.pid);
      const began = performance.now();
      for (let said = false, left; (left = await killMembers(dying)) !== undefined; await sleep(LOOK_EVERY_MS)) {
        if (said || performance.now() - began <= SAY_AFTER_MS) continue;
        said = true;
        log("warning", "kill-slow", `killed but still alive after ${SAY_AFTER_MS} ms: ${left}`);
      }
      dying.child.stdin?.destroy();
      if (run === dying) run = undefined;
    },
  };
}
