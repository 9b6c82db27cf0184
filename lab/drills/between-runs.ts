/**
 * Tracks the time between drill runs, because cleaning up one case and setting up the next can also cause two workers
 * to overlap.
 */
import { measureWorkerUptime } from "./analysis";
import type { TimeInterval } from "./analysis-intervals";
import type { WorkerHeartbeatStore } from "./tick-record";

export class WorkerOverlapBetweenRunsTracker {
  /**
   * Intervals between drill runs that have not been checked for worker overlap yet. The interval before an aborted run
   * is checked with the next run.
   */
  private windows: TimeInterval[] = [];
  private since: number | undefined;

  /** Records the end of a run, or of the setup before the first run. */
  end(at: number): void {
    this.since = at;
  }

  /** Records the start of a drill run, which closes the interval opened by the last call of `end`, if any. */
  begin(at: number): void {
    if (this.since !== undefined) this.windows.push({ from: this.since, to: at });
    this.since = at;
  }

  /** Returns the earliest time from which the workers' heartbeat ticks are still needed to check for overlap. */
  earliestPendingTime(): number {
    return Math.min(...this.windows.map(({ from }) => from));
  }

  /**
   * Checks the pending intervals between runs for worker overlap, and clears them.
   * @returns an upper bound on the milliseconds in which two of the platform's workers ran at once
   */
  measureOverlap(record: Pick<WorkerHeartbeatStore, "stretches">): number {
    const windows = this.windows;
    this.windows = [];
    return windows.reduce(
      (sum, { from, to }) =>
        sum +
        measureWorkerUptime("lease", { from, to, events: [], stretches: record.stretches(from, to), connections: [] })
          .overlapAtMostMs,
      0,
    );
  }
}
