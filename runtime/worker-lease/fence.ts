/**
 * The fence: a timer in the kernel that kills the worker at its deadline, even while
 * the lease program sleeps. A machine that was suspended past the lease wakes all
 * processes at once, and the worker may run before the lease program. The timer ran
 * out in the suspend and has left its SIGKILL with the worker, which runs no further
 * instruction of its own.
 *
 * A timer signals only its own process, so it lives in the worker's (fence-worker.mjs,
 * which Bun loads before the worker's own code). This side sends it the deadline of
 * each renewal.
 */
import { readFileSync } from "node:fs";
import type { Duplex } from "node:stream";
import type { StartedWorker } from "./containment";
import type { Log } from "./log";

/** Descriptor on which the deadlines come; the first after the standard ones. */
export const CHANNEL_FD = 3;
/** Variable that makes this program the fence instead of the lease. */
export const FENCE_VARIABLE = "WORKER_LEASE_FENCE";
/** What the worker's side answers once the timer runs. */
export const ARMED_MESSAGE = "armed";
/** Bun and the fence are ready within 0.2 s. A slower machine or another runtime gets this many milliseconds; then the worker is ended. */
const ARMING_TIMEOUT_MS = 30_000;
/** Twice the hundredth of a second in which /proc/uptime counts. The protocol relies on a timer that never fires early. */
const ROUNDING_MARGIN_MS = 20;

/** @returns milliseconds since boot, suspends included: the kernel's CLOCK_BOOTTIME */
const readUptimeMs = (): number => Number(readFileSync("/proc/uptime", "utf8").split(" ")[0]) * 1000;

interface FenceOptions {
  /** Path of the lease program's bundle. */
  program: string;
  now: () => number;
  log: Log;
  /** Returns the milliseconds since boot. Tests replace it. */
  boot?: () => number;
}

export class Fence {
  state: "none" | "arming" | "armed" = "none";
  private channel: Duplex | undefined;
  private timer: NodeJS.Timeout | undefined;
  private readonly program: string;
  private readonly now: () => number;
  private readonly log: Log;
  private readonly boot: () => number;

  constructor({ program, now, log, boot = readUptimeMs }: FenceOptions) {
    this.program = program;
    this.now = now;
    this.log = log;
    this.boot = boot;
  }

  /** @returns why there can be none here, and how to fix it */
  problem(): string | undefined {
    if (/\s/.test(this.program))
      return `the path of this program has a space (${this.program}), which BUN_OPTIONS cannot hold, so the worker would run without its fence. Move the program, or set fence to "none" and take the risk`;
    try {
      if (Number.isFinite(this.boot())) return undefined;
    } catch {
      // Below.
    }
    return '/proc/uptime cannot be read, so no deadline could be set in the kernel. Mount /proc. macOS has no such timer: there, set fence to "none" (docs/guides/legacy-lease.md)';
  }

  /** The worker's environment, with which Bun loads the fence before it. */
  environment(environment: Readonly<Record<string, string>>): Record<string, string> {
    return {
      ...environment,
      BUN_OPTIONS: [environment.BUN_OPTIONS, bunPreloadOption(this.program)].filter(Boolean).join(" "),
      [FENCE_VARIABLE]: String(CHANNEL_FD),
    };
  }

  /**
   * Called right after the start: the first deadline is there before the worker's code runs.
   * @param deadline on the lease's clock
   */
  guard(started: StartedWorker, deadline: number, onArmingTimeout: (why: string) => void) {
    const { channel } = started;
    if (!channel) throw new Error("the worker has no channel for its deadlines");
    this.channel = channel;
    this.state = "arming";
    const isCurrentWorker = () => this.channel === channel;
    const reset = () => {
      if (!isCurrentWorker()) return;
      clearTimeout(this.timer);
      this.channel = undefined;
      this.state = "none";
    };
    // A worker that has ended reads no more; `exited` reports its end.
    channel.on("error", () => undefined);
    channel.on("data", (message: Buffer) => {
      if (!isCurrentWorker() || !String(message).startsWith(ARMED_MESSAGE) || this.state === "armed") return;
      clearTimeout(this.timer);
      this.state = "armed";
      this.log("info", "fence-armed", "the kernel kills the worker at its deadline, if this program does not");
    });
    void started.exited.then(reset);
    this.timer = setTimeout(
      () =>
        isCurrentWorker() &&
        onArmingTimeout(
          `its fence was not armed within ${ARMING_TIMEOUT_MS / 1000} s: the worker's runtime did not load it. Bun 1.2.21 and later do; run the worker on it, or set fence to "none" and take the risk`,
        ),
      ARMING_TIMEOUT_MS,
    );
    this.renew(deadline);
  }

  /** @param deadline on the lease's clock */
  renew(deadline: number) {
    // In this order: a pause between the two readings makes the deadline earlier, never later.
    const boot = this.boot();
    this.channel?.write(`${Math.ceil(boot + deadline - this.now() + ROUNDING_MARGIN_MS)}\n`);
  }
}

export const bunPreloadOption = (program: string) => `--preload=${program}`;
