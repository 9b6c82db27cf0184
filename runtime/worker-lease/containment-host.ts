/**
 * On a Linux host, each start gets a PID namespace of its own. When its first process
 * ends, the kernel kills all others in it, detached or not. The first process ends
 * when we do, even when we are killed:
 *
 *   we <- unshare <- sh, the namespace's PID 1 <- the command
 *
 * An arrow is "gets SIGKILL when that one ends" (PR_SET_PDEATHSIG), and the last
 * one is the namespace. The sh waits at a gate until both death signals are set.
 * If we end before that, it reads the end of its input and starts nothing. The sh
 * stays for two reasons: a command that is PID 1 ignores every signal that it does
 * not handle, and a program that changes its user loses its death signal.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { Containment } from "./containment";
import { spawnDetached, resolveCommand, type SpawnedProcess } from "./containment-child";
import { findUnshareCommand } from "./containment-namespace";
import {
  readInnermostPid,
  isAlive,
  formatProcesses,
  readPidNamespace,
  listProcesses,
  findProcfsProblem,
  isStillAlive,
  type ProcessInfo,
} from "./containment-processes";
import type { Log } from "./log";

/** In milliseconds: a look at all of a host's processes takes one or two. */
const POLL_INTERVAL_MS = 5;
/** When dying takes longer than this, log which processes we wait for. */
const SLOW_KILL_WARNING_MS = 500;
/** What the gate ends with when it was never opened. */
const EXIT_GATE_NOT_OPENED = 125;
const GATE_OPEN_WORD = "go";
/** Two tools and a shell start in some 20 ms. After this many, the machine is too slow or /proc hides them, and no worker is started. */
const NAMESPACE_TIMEOUT_MS = 10_000;
const SHELL = "/bin/sh";
/** The shell's own messages ("Killed") are dropped; the command keeps the error output. While the shell waits, it reaps orphaned processes. */
const GATE_SCRIPT = `read -r word && [ "$word" = ${GATE_OPEN_WORD} ] || exit ${EXIT_GATE_NOT_OPENED}; { "$@" </dev/null 2>&9 9>&-; } 9>&2 2>/dev/null; exit $?`;

export function hostContainment(log: Log): Containment {
  let cachedProbe: { problem?: string; unshare?: readonly string[] } | undefined;
  let run: NamespacedWorker | undefined;
  const probe = () => (cachedProbe ??= probeHost());

  return {
    problem: () => probe().problem,
    start(command, env, options) {
      const { problem, unshare } = probe();
      if (problem || !unshare) throw new Error(problem);
      if (run && !run.dead)
        throw new Error("the previous worker's processes are still alive, so no new worker is started");
      run = new NamespacedWorker(
        [...unshare, SHELL, "-c", GATE_SCRIPT, "worker-lease", ...resolveCommand(command, env)],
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

/** One start, from the gate to the death of every process in the namespace. */
class NamespacedWorker {
  private readonly log: Log;
  /** The unshare process, which is outside the namespace. */
  private readonly unshare: SpawnedProcess;
  readonly exited: Promise<{ code: number }>;
  /** Whether unshare has ended. */
  private unshareExited = false;
  /** Whether every process in the namespace was seen dead. */
  dead = false;
  /** the namespace's first, once the gate is open */
  #init: ProcessInfo | undefined;
  #namespace: string | undefined;
  #command: ProcessInfo | undefined;
  /** that came before the command was there */
  #pendingSignals: NodeJS.Signals[] = [];
  #killed = false;

  constructor(
    command: readonly string[],
    env: Readonly<Record<string, string | undefined>>,
    log: Log,
    options?: { readonly channel?: boolean },
  ) {
    this.log = log;
    this.unshare = spawnDetached(command, env, "pipe", options);
    // It may end before it reads.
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

  /** Opens the gate once both death signals are set: unshare and the shell were executed after that. */
  async #openGate() {
    const init = await this.#waitForProcess(
      (p) => p.parent === this.unshare.pid && p.name === "sh" && readInnermostPid(p.pid) === 1,
      NAMESPACE_TIMEOUT_MS,
    );
    if (!init && !this.unshareExited && !this.#killed)
      throw new Error(
        `its PID namespace did not appear within ${NAMESPACE_TIMEOUT_MS} ms, or /proc hides it (mounted with hidepid?)`,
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
    // The second process there is the command: the shell starts nothing else.
    this.#command = await this.#waitForProcess((p) => p.parent === init.pid && readInnermostPid(p.pid) === 2);
    for (const name of this.#pendingSignals.splice(0)) this.signal(name);
  }

  /** Waits for a process, as long as there is something to wait for. */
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
      // In case its death signal did not come. Its start time identifies the process, so no other is hit.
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

  /** The living processes of the namespace. While the gate is shut there is only the shell, which starts nothing. */
  #listSurvivors() {
    return this.#namespace === undefined
      ? []
      : listProcesses().filter((p) => isAlive(p) && readPidNamespace(p.pid) === this.#namespace);
  }
}

/** Signals a process, unless it has ended and its PID belongs to another. */
function signalIfAlive(target: ProcessInfo, name: NodeJS.Signals) {
  if (!isStillAlive(target)) return;
  try {
    process.kill(target.pid, name);
  } catch {
    // It ended in between. A process that must be dead is looked at again.
  }
}
