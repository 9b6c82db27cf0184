/** Delivers items in order. While deliveries fail, the pauses grow. Adding an item never waits. */

const FIRST_PAUSE_MS = 1_000;
/** A minute: a receiver that is back after an outage soon gets its items, and is not flooded during the outage. */
const LONGEST_PAUSE_MS = 60_000;

export class Backlog<T> {
  private readonly limit: number;
  private readonly expendable: (item: T) => boolean;
  private readonly onFailure: (error: unknown) => void;
  private readonly now: () => number;
  readonly waiting: T[] = [];
  delivered = 0;
  failures = 0;
  dropped = 0;
  private pauseMs = 0;
  notBefore = -Infinity;
  private running: Promise<void> | undefined;

  /**
   * @param deliver throws when it must be tried again
   * @param options limit: most items that wait; beyond it expendable ones go first, then the oldest
   */
  constructor(
    private readonly deliver: (item: T) => Promise<void>,
    {
      limit,
      expendable = () => false,
      onFailure,
      now,
    }: { limit: number; expendable?: (item: T) => boolean; onFailure: (error: unknown) => void; now: () => number },
  ) {
    this.limit = limit;
    this.expendable = expendable;
    this.onFailure = onFailure;
    this.now = now;
  }

  add(item: T): void {
    this.waiting.push(item);
    if (this.waiting.length > this.limit) {
      // The first one may be on its way right now.
      const from = this.running ? 1 : 0;
      const victim = this.waiting.findIndex((waiting, i) => i >= from && this.expendable(waiting));
      this.waiting.splice(victim < 0 ? from : victim, 1);
      this.dropped += 1;
    }
  }

  /** Delivers what waits, unless a pause is on; one run at a time. */
  flush(): Promise<void> {
    if (this.now() < this.notBefore) return Promise.resolve();
    this.running ??= this.drain().finally(() => (this.running = undefined));
    return this.running;
  }

  private async drain(): Promise<void> {
    while (this.waiting.length > 0) {
      try {
        await this.deliver(this.waiting[0]);
      } catch (error) {
        this.failures += 1;
        this.pauseMs = Math.min(Math.max(this.pauseMs * 2, FIRST_PAUSE_MS), LONGEST_PAUSE_MS);
        this.notBefore = this.now() + this.pauseMs;
        this.onFailure(error);
        return;
      }
      this.waiting.shift();
      this.delivered += 1;
      this.pauseMs = 0;
    }
  }
}
