/**
 * A double of the way the app's worker uses the ingest lock, on simulated time. Its scheduler ticks at a fixed
 * interval.
 * A tick is dropped while a cycle runs or another process holds the lock; otherwise it holds the lock for a whole
 * cycle.
 */
import type { Duration } from "../../../../contracts/units";
import type { MemoryStore } from "../../../lab/convex/support/memory-store";

export class ScheduledWorkerDouble {
  private nowMs = 0;
  private nextTickMs: number;
  private cycle: { readonly id: string; readonly endMs: number } | undefined;

  constructor(
    private readonly store: MemoryStore,
    private readonly interval: Duration,
    private readonly cycleLength: Duration,
  ) {
    this.nextTickMs = interval.milliseconds;
  }

  /** Runs the ticks and cycle ends that fall into the next `time`. */
  async advance(time: Duration): Promise<void> {
    const untilMs = this.nowMs + time.milliseconds;
    for (;;) {
      this.nowMs = Math.min(untilMs, this.nextTickMs, this.cycle?.endMs ?? Infinity);
      if (this.nowMs === this.cycle?.endMs) {
        const counts = { new_count: 0, updated_count: 0, error_count: 0 };
        await this.store.call("ingestion_runs:complete", { id: this.cycle.id, status: "succeeded", ...counts });
        this.cycle = undefined;
      } else if (this.nowMs === this.nextTickMs) {
        this.nextTickMs += this.interval.milliseconds;
        await this.tick();
      } else return;
    }
  }

  async tick(): Promise<void> {
    if (this.cycle) return;
    const { created, run } = (await this.store.call("ingestion_runs:startIfIdle", {
      source_type: "bingx",
      source_id: null,
      feed: "__bingx_cycle_lock__",
      trigger: "schedule",
    })) as { created: boolean; run: { id: string } };
    if (created) this.cycle = { id: run.id, endMs: this.nowMs + this.cycleLength.milliseconds };
  }

  /** Ends the ticks. A running cycle finishes. */
  stop(): void {
    this.nextTickMs = Infinity;
  }
}
