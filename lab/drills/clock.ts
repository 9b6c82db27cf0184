/**
 * Provides the lab's monotonic clock, which the workers use for their timestamps. It is exact if the container engine
 * shares this process's kernel, and otherwise estimated to within a few milliseconds.
 */

const localMonotonicMs = (): number => Number(process.hrtime.bigint()) / 1e6;

export class DrillClock {
  private offsetMs: number | undefined;
  private same = false;

  constructor(
    private readonly hrtime: () => number = localMonotonicMs,
    private readonly wall: () => number = Date.now,
  ) {}

  /** Returns the lab machines' CLOCK_MONOTONIC, in milliseconds. */
  now(): number {
    return this.hrtime() + (this.same ? 0 : (this.offsetMs ?? 0));
  }

  /** Records whether the lab's machines share this process's kernel, and therefore its clock. */
  setSameKernel(same: boolean): void {
    this.same = same;
  }

  /**
   * Refines the estimated offset of the lab's clock with a lab timestamp that was just received. Transit delay makes
   * every estimate too small, so the largest one is kept.
   */
  sample(theirs: number): void {
    this.offsetMs = Math.max(this.offsetMs ?? -Infinity, theirs - this.hrtime());
  }

  /** Converts epoch milliseconds to the lab's monotonic time. */
  fromWall(ms: number): number {
    return ms - (this.wall() - this.now());
  }

  /** Converts the lab's monotonic time to epoch milliseconds. */
  toWall(at: number): number {
    return at + (this.wall() - this.now());
  }
}
