/** A queue that delivers items one at a time, and retries with exponential backoff. Adding an item never blocks. */

const INITIAL_BACKOFF_MS = 1_000;
/** Backoff limit. One minute avoids flooding a receiver during an outage, and still delivers soon after it recovers. */
const MAX_BACKOFF_MS = 60_000;

interface QueueOptions<T> {
  /** Maximum length. Above it, `expendable` items are dropped first, then the oldest. */
  readonly limit: number;
  readonly expendable?: (item: T) => boolean;
  readonly onFailure: (error: unknown) => void;
  /** The steady clock. */
  readonly now: () => number;
}

export class DeliveryQueue<T> {
  readonly waiting: T[] = [];
  delivered = 0;
  failures = 0;
  dropped = 0;
  private backoffMs = 0;
  notBefore = -Infinity;
  private running: Promise<void> | undefined;
  /** The item whose delivery is in progress. */
  private current: T | undefined;

  /** @param deliver Delivers one item. Throws if the delivery must be retried. */
  constructor(
    private readonly deliver: (item: T) => Promise<void>,
    private readonly options: QueueOptions<T>,
  ) {}

  add(item: T): void {
    if (this.waiting.push(item) <= this.options.limit) return;
    const candidates = this.waiting.filter((waiting) => !this.running || waiting !== this.current);
    this.remove(candidates.find((waiting) => this.options.expendable?.(waiting)) ?? candidates[0]);
    this.dropped += 1;
  }

  /** Delivers the queued items, unless a backoff is in effect. Concurrent calls share one delivery run. */
  flush(): Promise<void> {
    if (this.options.now() < this.notBefore) return Promise.resolve();
    this.running ??= this.drain().finally(() => (this.running = undefined));
    return this.running;
  }

  private remove(item: T): void {
    this.waiting.splice(this.waiting.indexOf(item), 1);
  }

  private async drain(): Promise<void> {
    while (this.waiting.length > 0) {
      const item = (this.current = this.waiting[0]);
      try {
        await this.deliver(item);
      } catch (error) {
        this.failures += 1;
        this.backoffMs = Math.min(Math.max(this.backoffMs * 2, INITIAL_BACKOFF_MS), MAX_BACKOFF_MS);
        this.notBefore = this.options.now() + this.backoffMs;
        this.options.onFailure(error);
        return;
      }
      this.remove(item);
      this.delivered += 1;
      this.backoffMs = 0;
    }
  }
}
