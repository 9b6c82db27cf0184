/**
 * Containment on a Linux host: each start of the worker gets a new PID namespace. When the namespace's PID 1 exits, the
 * kernel kills all other processes in it, even detached ones. PID 1 dies with this program, even if this program is
 * killed:
 *
 * lease program <- unshare <- sh (PID 1 of the namespace) <- worker
 *
 * An arrow means "gets SIGKILL when its parent exits". The first two are parent-death signals (PR_SET_PDEATHSIG), and
 * the last is the namespace. The shell is a start gate: it waits for a line on stdin, which is sent once both signals
 * are set. If this program exits earlier, the shell reads EOF and starts nothing. The shell remains PID 1 for two
 * reasons: a PID 1 ignores every signal that it does not handle, and a process that changes its user loses its
 * parent-death signal.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { WorkerProcessContainment } from "./containment-types";
import { spawnDetached, resolveCommandProgramPath, type SpawnedProcess } from "./containment-child";
import { findUnshareCommand } from "./containment-namespace";
import {
  readPidInInnermostNamespace,
  isAlive,
  formatProcesses,
  readPidNamespace,
  listProcesses,
  findProcfsProblem,
  isSameProcessAlive,
  type ProcessInfo,
} from "./containment-processes";
import type { LeaseLogger } from "./log";

/** Interval between scans of the host's processes. A scan takes 1 to 2 ms. */
const POLL_INTERVAL_MS = 5;
/** Time after a kill at which surviving processes are logged. */
const SLOW_KILL_WARNING_MS = 500;
/** Exit code of the namespace's shell if it never received the go-ahead to start the worker. */
const EXIT_GATE_NOT_OPENED = 125;
const GATE_OPEN_WORD = "go";
/**
 * Time limit for the shell that is PID 1 of the new PID namespace to appear in /proc, which normally takes about 20 ms.
 * If it expires, because the machine is too slow or /proc hides the shell, no worker is started.
 */
const NAMESPACE_TIMEOUT_MS = 10_000;
const SHELL = "/bin/sh";
/**
 * The namespace's PID 1: waits for the go-ahead on stdin, then runs the worker and reaps orphans. The shell's own
 * messages ("Killed") are discarded, while the worker keeps stderr.
 */
const GATE_SCRIPT = `read -r word && [ "$word" = ${GATE_OPEN_WORD} ] || exit ${EXIT_GATE_NOT_OPENED}; { "$@" </dev/null 2>&9 9>&-; } 9>&2 2>/dev/null; exit $?`;

export function createProcessContainmentOnHost(log: LeaseLogger): WorkerProcessContainment {
  let cachedProbe: { problem?: string; unshare?: readonly string[] } | undefined;
  let run: NamespacedWorker | undefined;
  const probe = () => (cachedProbe ??= probeHost());

  return {
    problem: () => probe().problem,
    start(command, env, options) {
      const { problem, unshare } = probe();
      if (!unshare) throw new Error(problem);
      if (run && !run.dead)
        throw new Error("the previous worker's processes are still alive, so no new worker is started");
      run = new NamespacedWorker(
        [...unshare, SHELL, "-c", GATE_SCRIPT, "worker-lease", ...resolveCommandProgramPath(command, env)],
        env,
        log,
        options,
      );
      return run;
    },
    signal: (name) => run?.signal(name),
    killAll: async () => run?.kill(),
  };
}

function probeHost() {
  const procProblem = findProcfsProblem();
  return procProblem ? { problem: procProblem } : findUnshareCommand();
}

/** One run of the worker in its own PID namespace, from the start until every process in the namespace is dead. */
class NamespacedWorker {
  private readonly log: LeaseLogger;
  /** The unshare process, which is outside the namespace. */
  private readonly unshare: SpawnedProcess;
  readonly exited: Promise<{ code: number }>;
  private unshareExited = false;
  /** Whether every process in the namespace is confirmed dead. */
  dead = false;
  /** The PID namespace's init process (PID 1). Set when it is allowed to start the worker. */
  #init: ProcessInfo | undefined;
  #namespace: string | undefined;
  #command: ProcessInfo | undefined;
  /** Signals that arrived before the worker's process existed. */
  #pendingSignals: NodeJS.Signals[] = [];
  #killed = false;

  constructor(
    command: readonly string[],
    env: Readonly<Record<string, string | undefined>>,
    log: LeaseLogger,
    options?: { readonly channel?: boolean },
  ) {
    this.log = log;
    this.unshare = spawnDetached(command, env, "pipe", options);
    // Ignore write errors: the shell may exit before it reads stdin.
    this.unshare.child.stdin?.on("error", () => {});
    this.exited = this.unshare.exited.then((end) => {
      this.unshareExited = true;
      this.unshare.child.stdin?.destroy();
      return end;
    });
    this.#openGate().catch((error) => {
      log(
        "error",
        "start-failed",
        `the command is not started: ${error instanceof Error ? error.message : String(error)}`,
      );
      this.#abort();
    });
  }

  get channel() {
    return this.unshare.channel;
  }

  get pid() {
    return this.#command?.pid ?? this.unshare.pid;
  }

  /**
   * Lets the shell start the worker once the shell runs as PID 1, which proves that both parent-death signals are set.
   */
  async #openGate() {
    const init = await this.#waitForProcess(
      (p) => p.parent === this.unshare.pid && p.name === "sh" && readPidInInnermostNamespace(p.pid) === 1,
      NAMESPACE_TIMEOUT_MS,
    );
    if (!init && !this.unshareExited && !this.#killed)
      throw new Error(
        `the worker's PID namespace did not appear within ${NAMESPACE_TIMEOUT_MS} ms, or /proc hides it (mounted with hidepid?)`,
      );
    if (!init) return;
    const namespace = readPidNamespace(init.pid);
    if (!namespace || namespace === readPidNamespace("self"))
      throw new Error(
        `PID ${init.pid} is not in its own PID namespace (${namespace ?? "its namespace cannot be read"})`,
      );
    this.#init = init;
    this.#namespace = namespace;
    this.unshare.child.stdin?.end(`${GATE_OPEN_WORD}\n`);
    // PID 2 of the namespace is the worker, because the shell starts nothing else.
    this.#command = await this.#waitForProcess(
      (p) => p.parent === init.pid && readPidInInnermostNamespace(p.pid) === 2,
    );
    for (const name of this.#pendingSignals.splice(0)) this.signal(name);
  }

  /** Polls for a matching process. Returns undefined on timeout, after a kill, or once unshare has exited. */
  async #waitForProcess(
    matches: (p: ProcessInfo) => boolean,
    withinMs: number = Infinity,
  ): Promise<ProcessInfo | undefined> {
    for (
      const end = performance.now() + withinMs;
      !this.unshareExited && !this.#killed && performance.now() < end;
      await sleep(POLL_INTERVAL_MS)
    ) {
      const found = listProcesses().find(matches);
      if (found) return found;
    }
    return undefined;
  }

  #abort() {
    this.#killed = true;
    this.unshare.child.stdin?.destroy();
    this.unshare.child.kill("SIGKILL");
  }

  signal(name: NodeJS.Signals) {
    if (!this.#command) this.#pendingSignals.push(name);
    else signalIfAlive(this.#command, name);
  }

  async kill() {
    this.#abort();
    const began = performance.now();
    for (let warned = false; ; await sleep(POLL_INTERVAL_MS)) {
      const left = this.#listSurvivors();
      if (this.unshareExited && left.length === 0) {
        this.dead = true;
        return;
      }
      // Kill PID 1 directly, in case its parent-death signal failed. The start-time check guards against PID reuse.
      if (this.#init) signalIfAlive(this.#init, "SIGKILL");
      if (!warned && performance.now() - began > SLOW_KILL_WARNING_MS) {
        warned = true;
        this.log(
          "warning",
          "kill-slow",
          `killed but still alive after ${SLOW_KILL_WARNING_MS} ms: ${formatProcesses(left) || `${this.unshare.pid} unshare`}`,
        );
      }
    }
  }

  /**
   * Returns the PID namespace's live processes. Returns none until the worker is allowed to start, because only the
   * waiting shell exists.
   */
  #listSurvivors() {
    return this.#namespace === undefined
      ? []
      : listProcesses().filter((p) => isAlive(p) && readPidNamespace(p.pid) === this.#namespace);
  }
}

/** Signals a process, unless it has exited and its PID may have been reused. */
function signalIfAlive(target: ProcessInfo, name: NodeJS.Signals) {
  if (!isSameProcessAlive(target)) return;
  try {
    process.kill(target.pid, name);
  } catch {
    // The process has just exited. After a kill, the next scan finds any process that is still alive.
  }
}
