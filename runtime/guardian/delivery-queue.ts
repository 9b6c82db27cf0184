/** A queue that delivers items in order, and retries with exponential backoff. Adding an item never blocks. */

const INITIAL_BACKOFF_MS = 1_000;
/** Backoff limit. One minute avoids flooding a receiver during an outage, and still delivers soon after it recovers. */
const MAX_BACKOFF_MS = 60_000;

export class DeliveryQueue<T> {
  private readonly limit: number;
  private readonly expendable: (item: T) => boolean;
  private readonly onFailure: (error: unknown) => void;
  private readonly now: () => number;
  readonly waiting: T[] = [];
  delivered = 0;
  failures = 0;
  dropped = 0;
  private backoffMs = 0;
  notBefore = -Infinity;
  private running: Promise<void> | undefined;

  /**
   * @param deliver Delivers one item. Throws if the delivery must be retried.
   * @param options `limit` is the maximum queue length. Above it, `expendable` items are dropped first, then the
   * oldest.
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
      // Keep the first item while its delivery may be in progress.
      const from = this.running ? 1 : 0;
      const victim = this.waiting.findIndex((waiting, i) => i >= from && this.expendable(waiting));
      this.waiting.splice(victim < 0 ? from : victim, 1);
      this.dropped += 1;
    }
  }

  /** Delivers the queued items, unless a backoff is in effect. Concurrent calls share one delivery run. */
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
        this.backoffMs = Math.min(Math.max(this.backoffMs * 2, INITIAL_BACKOFF_MS), MAX_BACKOFF_MS);
        this.notBefore = this.now() + this.backoffMs;
        this.onFailure(error);
        return;
      }
      this.waiting.shift();
      this.delivered += 1;
      this.backoffMs = 0;
    }
  }
}
