/** Drives the protocol's state machine: passes it timestamped events, and performs the effects that it returns. */
import { setTimeout as sleep } from "node:timers/promises";
import type { LeaseClient, ProtocolEventWithoutTimestamp } from "./consul";
import type { WorkerProcessContainment, StartedWorker } from "./containment-types";
import type { KillTimerFence } from "./fence";
import {
  initialProtocolState,
  msUntilKillDeadline,
  applyProtocolEvent,
  type ProtocolState,
  type ProtocolEffect,
  type ProtocolSettings,
} from "./protocol";
import type { LeaseLogger } from "./log";
import { describeError } from "../shared/errors";
import type { PublicAddressMonitor } from "./public-address";

/**
 * Interval between checks of the worker's kill deadline. One timer set to that deadline could fire late, because timers
 * stop while the machine is suspended.
 */
const TICK_MS = 100;
/** The loop is unhealthy if it has not ticked for this long, or if a kill takes this long. */
const STALL_THRESHOLD_MS = 5_000;
/** Longest wait for the worker's exit code after a kill. All processes are dead by then, so it takes milliseconds. */
const EXIT_CODE_TIMEOUT_MS = 1_000;
/**
 * Longest wait for the kill after an internal error. A kill takes milliseconds, and waiting does not help a process
 * that is stuck in the kernel.
 */
const FINAL_KILL_TIMEOUT_MS = 2_000;
/** Exit code for an internal error (EX_SOFTWARE in sysexits.h). */
export const EXIT_INTERNAL_ERROR = 70;

interface LeaseLoopOptions {
  settings: ProtocolSettings;
  command: string[];
  environment: Record<string, string>;
  consul: LeaseClient;
  containment: WorkerProcessContainment;
  publicAddress?: Pick<PublicAddressMonitor, "address" | "expected">;
  fence?: Pick<KillTimerFence, "environment" | "guard" | "renew" | "state">;
  now: () => number;
  log: LeaseLogger;
  exit: (code: number) => void;
}

export class LeaseLoop {
  readonly settings: ProtocolSettings;
  private readonly command: string[];
  private readonly environment: Record<string, string>;
  private readonly consul: LeaseClient;
  private readonly containment: WorkerProcessContainment;
  readonly publicAddress: LeaseLoopOptions["publicAddress"];
  readonly fence: LeaseLoopOptions["fence"];
  readonly now: () => number;
  private readonly log: LeaseLogger;
  private readonly exit: (code: number) => void;
  state: ProtocolState;
  private tickedAt: number;
  private timer: NodeJS.Timeout | undefined;
  child: StartedWorker | undefined;
  /** Whether the worker has exited. Also true before the first start. */
  private childEnded = true;
  private startFailed = false;
  /** Whether an internal error has stopped the loop. */
  private broken = false;
  private readonly queue: ProtocolEventWithoutTimestamp[] = [];
  private busy = false;
  readonly counts = { renewed: 0, "renew-failed": 0, "renew-lost": 0, acquired: 0, start: 0, kill: 0 };

  constructor({
    settings,
    command,
    environment,
    consul,
    containment,
    publicAddress,
    fence,
    now,
    log,
    exit,
  }: LeaseLoopOptions) {
    this.settings = settings;
    this.command = command;
    this.environment = environment;
    this.consul = consul;
    this.containment = containment;
    this.publicAddress = publicAddress;
    this.fence = fence;
    this.now = now;
    this.log = log;
    this.exit = exit;
    this.state = initialProtocolState(now());
    this.tickedAt = now();
  }

  /** Starts the loop: sends a timer event ("tick") to the lease state machine, and schedules the next one. */
  run() {
    this.dispatch({ type: "tick" });
    this.scheduleTick();
  }

  private scheduleTick() {
    clearTimeout(this.timer);
    if (this.broken || this.state.phase === "done") return;
    // Without a Consul session there is no kill deadline to check, so sleep until the next poll of the lease, which
    // saves 90 % of the wake-ups. Sleep for at most a second, or the health check could consider the loop stalled.
    const waitMs =
      this.state.session === null ? Math.min(Math.max(this.state.dueAt - this.now(), TICK_MS), 1_000) : TICK_MS;
    this.timer = setTimeout(() => this.run(), waitMs);
  }

  /** Passes an event to the protocol, followed by a tick, so that effects that became due are performed immediately. */
  dispatch(outcome: ProtocolEventWithoutTimestamp) {
    if (this.broken) return;
    this.queue.push(outcome);
    if (this.busy) return;
    this.busy = true;
    try {
      for (let next = this.queue.shift(); next !== undefined; next = this.queue.shift()) {
        this.advance(next);
        if (next.type !== "tick") this.advance({ type: "tick" });
      }
    } catch (error) {
      void this.fail(error);
    } finally {
      this.busy = false;
    }
  }

  private advance(outcome: ProtocolEventWithoutTimestamp) {
    const before = this.state;
    const at = this.now();
    const { state, effects } = applyProtocolEvent(this.settings, before, { ...outcome, at });
    this.state = state;
    this.tickedAt = at;
    if (outcome.type in this.counts) this.counts[outcome.type as keyof LeaseLoop["counts"]] += 1;
    if (state.session !== null && before.session === null) this.scheduleTick();
    // Log each phase change, and in standby also each new reason for waiting.
    if (state.phase !== before.phase || (state.phase === "standby" && state.reason !== before.reason))
      this.logPhase(before, at);
    if (state.renewedAt > before.renewedAt && this.child) this.fence?.renew(this.deadline);
    for (const effect of effects) this.perform(effect);
  }

  /** The time on this program's clock at which the worker must be killed, unless another renewal succeeds. */
  private get deadline() {
    return this.state.renewedAt + this.settings.timing.killAfterMs;
  }

  private logPhase(before: ProtocolState, at: number) {
    const { phase, reason, session } = this.state;
    const remaining = msUntilKillDeadline(this.settings, this.state, at);
    const urgent =
      (phase === "draining" && this.state.exitCode === null) ||
      (phase === "killing" && (this.state.exitCode === null || !this.childEnded));
    const change = phase === before.phase ? phase : `${before.phase} -> ${phase}`;
    this.log(urgent ? "warning" : "info", "phase", `${change}${reason ? `: ${reason}` : ""}`, {
      from: before.phase,
      to: phase,
      reason,
      session: session ?? before.session,
      remainingMs: remaining === null ? null : Math.round(remaining),
      afterMs: Math.round(at - before.since),
    });
  }

  private perform(effect: ProtocolEffect) {
    switch (effect.type) {
      case "start":
        return this.start();
      case "signal":
        return this.signal(effect.signal as NodeJS.Signals);
      case "kill":
        return void this.kill().then(
          () => this.dispatch({ type: "dead" }),
          (error) => this.fail(error),
        );
      case "exit":
        clearTimeout(this.timer);
        this.log("info", "exit", `the lease program exits with code ${effect.code}`, { code: effect.code });
        return this.exit(effect.code);
      default:
        return void this.consul
          .perform(effect)
          .then((outcome) => this.dispatch(outcome))
          .catch((error) => this.fail(error));
    }
  }

  private start() {
    try {
      const child = this.containment.start(
        this.command,
        this.fence ? this.fence.environment(this.environment) : this.environment,
        { channel: this.fence !== undefined },
      );
      this.child = child;
      this.childEnded = false;
      this.counts.start += 1;
      this.log("info", "child-started", `the worker runs: ${this.command.join(" ")}`, { pid: child.pid });
      this.fence?.guard(child, this.deadline, (why) => this.reportStartFailure(why));
      void child.exited.then(({ code }) => {
        this.childEnded = true;
        this.log("info", "child-ended", `the worker exited with code ${code}`, { code });
        this.dispatch({ type: "child-exited", code });
      });
    } catch (error) {
      this.reportStartFailure(describeError(error));
    }
  }

  private reportStartFailure(why: string) {
    this.startFailed = true;
    this.log(
      "error",
      "start-failed",
      `the worker cannot be started: ${why}. Correct the command or the machine; the lease is released and this program exits`,
    );
    this.dispatch({ type: "start-failed" });
  }

  private signal(name: NodeJS.Signals) {
    try {
      this.containment.signal(name);
    } catch (error) {
      // Signalling fails if the worker has just exited or changed its user ID. The later kill works in both cases.
      this.log("warning", "signal-failed", `${name} did not reach the worker: ${describeError(error)}`);
    }
  }

  private async kill() {
    if (!this.childEnded) this.counts.kill += 1;
    const began = this.now();
    await this.containment.killAll();
    // Wait for this worker's exit event, so that it is never attributed to the next worker.
    await Promise.race([this.child?.exited, sleep(EXIT_CODE_TIMEOUT_MS)]);
    this.child = undefined;
    this.log("info", "all-dead", "no worker process is left", { tookMs: Math.round(this.now() - began) });
  }

  /** Forwards a signal that does not affect the lease, such as SIGHUP, to the worker. */
  forwardSignal(name: NodeJS.Signals) {
    this.log(
      "info",
      "signal",
      `${name}: ${this.child ? "passed on to the worker" : "no worker runs, nothing to pass it on to"}`,
    );
    if (this.child) this.signal(name);
  }

  /** Handles an internal error: kills all worker processes, which must not run unsupervised, and exits. */
  async fail(error: unknown) {
    if (this.broken) return;
    this.broken = true;
    clearTimeout(this.timer);
    const stack = error instanceof Error ? error.stack : undefined;
    this.log(
      "error",
      "internal-error",
      `internal error in the lease program: ${describeError(error)}. Everything that was started is killed; ` +
        "the lease is free once its session and the lock-delay expire. Report it with this line",
      { stack },
    );
    try {
      // If the kill hangs, exiting still kills the worker: through the container's init, or a parent-death signal on a
      // host.
      await Promise.race([this.containment.killAll(), sleep(FINAL_KILL_TIMEOUT_MS)]);
    } catch (failure) {
      this.log(
        "error",
        "kill-failed",
        `killing failed: ${describeError(failure)}; this program exits, which terminates the remaining processes`,
      );
    }
    this.exit(EXIT_INTERNAL_ERROR);
  }

  health(): { ok: boolean; detail: string } {
    const silentMs = this.now() - this.tickedAt;
    if (this.broken) return { ok: false, detail: "an internal error; see the log" };
    if (this.startFailed) return { ok: false, detail: "the worker cannot be started; see the log" };
    if (silentMs > STALL_THRESHOLD_MS)
      return { ok: false, detail: `the loop has not ticked for ${Math.round(silentMs)} ms` };
    if (this.state.phase === "killing" && this.now() - this.state.since > STALL_THRESHOLD_MS)
      return { ok: false, detail: "the worker's processes were killed but are still alive" };
    return { ok: true, detail: this.state.phase };
  }
}
