/** Decides when the outbox may send: it backs off after failures, obeys rate limits, and saves a daily quota. */

const INITIAL_BACKOFF_MS = 1_000;
/**
 * Maximum delay between delivery attempts, even if Retry-After is longer. `urgent` applies while a critical alert is
 * queued, and also limits the backoff.
 */
const MAX_PAUSE_MS = { urgent: 55_000, other: 600_000 };
/** Once this many messages were delivered within the window, further ones are combined at these intervals. */
const QUOTA = { messages: 60, windowMs: 3_600_000, urgentIntervalMs: 60_000, otherIntervalMs: 900_000 };

export class DeliveryPacer {
  /** Whether the last failure was a rate limit, which applies to every message. */
  isRateLimited = false;
  private failedAt = -Infinity;
  private backoffMs = 0;
  private retryAfterMs = 0;
  /** The deliveries within the quota's window, oldest first. */
  private deliveries: { at: number; isUrgent: boolean }[] = [];

  constructor(
    private readonly now: () => number,
    private readonly options: { readonly hasQuota: boolean },
  ) {}

  /** A new alert is attempted at once, however the others have fared. Only a critical one ignores Retry-After. */
  isRoundDue({
    hasNew,
    hasNewUrgent,
    hasUrgent,
  }: Readonly<Record<"hasNew" | "hasNewUrgent" | "hasUrgent", boolean>>): boolean {
    const pauseMs = Math.max(hasNew ? 0 : this.backoffMs, this.retryAfterMs);
    return (
      hasNewUrgent || this.now() - this.failedAt >= Math.min(pauseMs, MAX_PAUSE_MS[hasUrgent ? "urgent" : "other"])
    );
  }

  isSavingQuota(): boolean {
    const oldest = this.deliveries.at(-QUOTA.messages);
    return this.options.hasQuota && oldest !== undefined && this.now() - oldest.at < QUOTA.windowMs;
  }

  isWithinQuota(isUrgent: boolean): boolean {
    if (!this.isSavingQuota()) return true;
    const last = this.deliveries.findLast((it) => it.isUrgent === isUrgent)?.at ?? -Infinity;
    return this.now() - last >= (isUrgent ? QUOTA.urgentIntervalMs : QUOTA.otherIntervalMs);
  }

  recordSuccess(isUrgent: boolean): void {
    [this.backoffMs, this.retryAfterMs, this.isRateLimited] = [0, 0, false];
    this.deliveries = [...this.deliveries.slice(1 - QUOTA.messages), { at: this.now(), isUrgent }];
  }

  recordFailure(startedAt: number, retryAfterMs: number, isRateLimited: boolean): void {
    this.backoffMs = Math.min(Math.max(this.backoffMs * 2, INITIAL_BACKOFF_MS), MAX_PAUSE_MS.urgent);
    [this.failedAt, this.retryAfterMs, this.isRateLimited] = [startedAt, retryAfterMs, isRateLimited];
  }
}
