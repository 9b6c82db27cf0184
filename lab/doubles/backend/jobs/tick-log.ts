/** The worker's heartbeat log, which drills use to measure when each worker ran. */
import { closeSync, openSync, writeSync } from "node:fs";
import { join } from "node:path";

/**
 * Interval between heartbeat ticks. It is short enough to measure a one-second worker handover, and produces 30 MB of
 * log a week.
 */
export const HEARTBEAT_TICK_INTERVAL_MS = 100;

/**
 * Appends a line `<seq> <monotonic ms> <wall ms> <instance>` for each tick. Writes are unbuffered, so the last tick of
 * a killed worker is not lost.
 */
export class HeartbeatTickLog {
  readonly file: string;
  private readonly descriptor: number;
  private seq = 0;

  /** @throws Error if the folder is missing or not writable */
  constructor(
    folder: string,
    job: string,
    private readonly instance: string,
    private readonly monotonic: () => number,
    private readonly wall: () => number,
  ) {
    this.file = join(folder, heartbeatLogFileName(job, instance));
    this.descriptor = openSync(this.file, "a", 0o644);
  }

  tick(): void {
    writeSync(this.descriptor, `${this.seq++} ${this.monotonic().toFixed(3)} ${this.wall()} ${this.instance}\n`);
  }

  close(): void {
    closeSync(this.descriptor);
  }
}

/**
 * Returns the file name of a worker's heartbeat log, which identifies the Nomad job and the worker instance.
 * @param job Nomad job name; empty outside Nomad
 */
export function heartbeatLogFileName(job: string, instance: string): string {
  return `ticks.${job || "none"}.${instance.replaceAll("/", "_")}.log`;
}

/**
 * Returns the folder for heartbeat logs: LAB_TICK_FOLDER, else the allocation's shared data folder, or undefined
 * outside Nomad.
 */
export function heartbeatLogFolder(env: Readonly<Record<string, string | undefined>>): string | undefined {
  return env.LAB_TICK_FOLDER ?? (env.NOMAD_ALLOC_DIR && join(env.NOMAD_ALLOC_DIR, "data"));
}
