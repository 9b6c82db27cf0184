/**
 * Tracks the time between runs, because cleaning up one case and setting up the next can also cause two workers to
 * overlap.
 */
import { measurePolicy } from "./analysis";
import type { Interval } from "./analysis-intervals";
import type { TickRecord } from "./tick-record";

export class InterRunOverlapTracker {
  /**
   * Intervals between runs that are not evaluated yet. The one before an aborted run is evaluated with the next run.
   */
  private windows: Interval[] = [];
  private since: number | undefined;

  /** Records the end of a run, or of the setup before the first run. */
  end(at: number): void {
    this.since = at;
  }

  /** Records the start of a run. Time before the first call of `end` is not tracked. */
  begin(at: number): void {
    if (this.since !== undefined) this.windows.push({ from: this.since, to: at });
    this.since = at;
  }

  /** Returns the earliest time whose ticks are still needed for evaluation. */
  earliestPendingTime(): number {
    return Math.min(...this.windows.map(({ from }) => from));
  }

  /**
   * Evaluates and clears the pending intervals.
   * @returns an upper bound on the milliseconds in which two leased workers ran
   */
  measureOverlap(record: Pick<TickRecord, "stretches">): number {
    const windows = this.windows;
    this.windows = [];
    return windows.reduce(
      (sum, { from, to }) =>
        sum +
        measurePolicy("lease", { from, to, events: [], stretches: record.stretches(from, to), connections: [] })
          .overlapAtMostMs,
      0,
    );
  }
}
