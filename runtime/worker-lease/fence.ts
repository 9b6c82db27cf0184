/**
 * The fence is a kernel timer that kills the worker at its deadline, even if the lease program is not running. When a
 * machine resumes after its lease has expired, all processes wake at once, and the worker may run before the lease
 * program. The timer expired during the suspend, so SIGKILL is already pending, and the worker executes no further
 * instruction.
 *
 * A timer can signal only its own process, so the worker's process creates it (fence-worker.ts, which Bun preloads).
 * This module is the lease program's side, which sends the new deadline after each renewal.
 */
import { readFileSync } from "node:fs";
import type { Duplex } from "node:stream";
import type { StartedWorker } from "./containment-types";
import type { LeaseLogger } from "./log";

/** The worker's file descriptor for receiving deadlines: the first after stdin, stdout and stderr. */
const DEADLINE_CHANNEL_FD = 3;
/** Environment variable that makes this program's bundle set the worker's kill timer instead of managing the lease. */
export const KILL_TIMER_FENCE_FD_ENV_VARIABLE = "WORKER_LEASE_FENCE";
/** Sent by the worker's process once its kill timer is set. */
export const FENCE_ARMED_MESSAGE = "armed";
/** Time that the worker has to set its kill timer (fence) before it is killed. Bun normally needs less than 0.2 s. */
const ARMING_TIMEOUT_MS = 30_000;
/**
 * Added to each kill deadline: twice the 10 ms resolution of /proc/uptime. The lease protocol requires that the kill
 * timer never fires early.
 */
const ROUNDING_MARGIN_MS = 20;

/** Returns the milliseconds since boot, including suspends (the kernel's CLOCK_BOOTTIME). */
const readUptimeMs = (): number => Number(readFileSync("/proc/uptime", "utf8").split(" ")[0]) * 1000;

interface FenceOptions {
  /** Path of the lease program's bundle. */
  program: string;
  now: () => number;
  log: LeaseLogger;
  /** Returns the milliseconds since boot. Tests replace it. */
  boot?: () => number;
}

export class KillTimerFence {
  state: "none" | "arming" | "armed" = "none";
  private channel: Duplex | undefined;
  private timer: NodeJS.Timeout | undefined;
  private readonly program: string;
  private readonly now: () => number;
  private readonly log: LeaseLogger;
  private readonly boot: () => number;

  constructor({ program, now, log, boot = readUptimeMs }: FenceOptions) {
    this.program = program;
    this.now = now;
    this.log = log;
    this.boot = boot;
  }

  /** Returns why the fence cannot work here and how to fix that, or undefined if it works. */
  problem(): string | undefined {
    if (/\s/.test(this.program))
      return (
        `the path of this program has a space (${this.program}), which BUN_OPTIONS cannot hold, ` +
        `so the worker would run without its fence. Move the program, or set fence to "none" and take the risk`
      );
    try {
      if (Number.isFinite(this.boot())) return undefined;
    } catch {
      // An unreadable uptime file is reported below.
    }
    return '/proc/uptime cannot be read, so no deadline could be set in the kernel. Mount /proc. macOS has no such timer: there, set fence to "none" (docs/guides/legacy.md)';
  }

  /** Returns the worker's environment, extended so that Bun preloads the fence before any other module. */
  environment(environment: Readonly<Record<string, string>>): Record<string, string> {
    return {
      ...environment,
      BUN_OPTIONS: [bunPreloadOption(this.program), environment.BUN_OPTIONS].filter(Boolean).join(" "),
      [KILL_TIMER_FENCE_FD_ENV_VARIABLE]: String(DEADLINE_CHANNEL_FD),
    };
  }

  /**
   * Sends a newly started worker its first deadline, which arrives before the worker's code runs, and waits for the
   * fence to be armed.
   * @param deadline in milliseconds on the lease program's clock
   */
  guard(started: StartedWorker, deadline: number, onArmingTimeout: (why: string) => void) {
    const { channel } = started;
    if (!channel) throw new Error("the worker was started without the channel that sets its kill timer");
    this.channel = channel;
    this.state = "arming";
    const isCurrentWorker = () => this.channel === channel;
    const reset = () => {
      if (!isCurrentWorker()) return;
      clearTimeout(this.timer);
      this.channel = undefined;
      this.state = "none";
    };
    // Writes fail once the worker has exited. Ignore that, because `exited` reports the exit.
    channel.on("error", () => undefined);
    channel.on("data", (message: Buffer) => {
      if (!isCurrentWorker() || !String(message).startsWith(FENCE_ARMED_MESSAGE) || this.state === "armed") return;
      clearTimeout(this.timer);
      this.state = "armed";
      this.log("info", "fence-armed", "the kernel kills the worker at its deadline, if this program does not");
    });
    void started.exited.then(reset);
    this.timer = setTimeout(
      () =>
        isCurrentWorker() &&
        onArmingTimeout(
          `its fence was not armed within ${ARMING_TIMEOUT_MS / 1000} s: the worker's runtime did not load it. ` +
            `Bun 1.2.21 and later do; run the worker on it, or set fence to "none" and take the risk`,
        ),
      ARMING_TIMEOUT_MS,
    );
    this.renew(deadline);
  }

  /**
   * Sends the worker a new deadline, converted to milliseconds since boot.
   * @param deadline in milliseconds on the lease program's clock
   */
  renew(deadline: number) {
    // Read the boot clock first, so that a pause between the two readings makes the deadline earlier, never later.
    const boot = this.boot();
    this.channel?.write(`${Math.ceil(boot + deadline - this.now() + ROUNDING_MARGIN_MS)}\n`);
  }
}

export const bunPreloadOption = (program: string) => `--preload=${program}`;
