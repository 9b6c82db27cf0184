/** Decides from a claim's renewals whether its process may still change anything. */
import { setMaxListeners } from "node:events";
import { ClaimRevoked, type WriteGuard } from "../command/write-guard";

/** How long a woken computer waits for its network. */
const RECONNECT_MS = 60_000;
const RETRY_MS = 2_000;

/** It uses the wall clock, because the monotonic one may stop while the computer sleeps. */
export class ClaimGuard implements WriteGuard {
  private readonly controller = new AbortController();
  readonly revoked: AbortSignal = this.controller.signal;
  private renewedAt = Date.now();
  private awakeAt = Date.now();
  private wokeAt = 0;
  private lapses = 0;

  /**
   * @param renew renews the claim, and reports the result to this fence
   * @param timeoutMs time without a renewal after which another process may override the claim
   */
  constructor(
    private readonly renew: () => Promise<void>,
    private readonly timeoutMs: number,
  ) {
    setMaxListeners(0, this.revoked);
  }

  /** Detects a suspension. It must be called more often than the timeout. */
  tick(): void {
    const now = Date.now();
    if (now - this.awakeAt >= this.timeoutMs) [this.wokeAt, this.lapses] = [now, this.lapses + 1];
    this.awakeAt = now;
  }

  recordRenewal(began: number): void {
    if (Date.now() - this.renewedAt >= this.timeoutMs) this.lapses++;
    if (began >= this.wokeAt) this.wokeAt = 0;
    this.renewedAt = began;
  }

  recordFailure(): void {
    this.lapses++;
  }

  revoke(reason: string): void {
    this.controller.abort(
      new ClaimRevoked(
        `${reason}\nIt stopped without cleanup or rollback, which could undo newer work.\n` +
          "Fix: see what is unfinished, and how to resume it: gvfx status",
      ),
    );
  }

  /** Work continues while Consul is down, because it may be the fix, but not after a suspension. */
  async check(): Promise<void> {
    this.tick();
    if (!this.revoked.aborted && Date.now() - this.renewedAt > this.timeoutMs / 2) await this.renew();
    while (this.wokeAt > 0 && !this.revoked.aborted) {
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
      await this.renew();
      if (this.wokeAt > 0 && Date.now() - this.wokeAt > RECONNECT_MS)
        this.revoke("this command was suspended, and cannot reach Consul to confirm its claim");
    }
    this.revoked.throwIfAborted();
  }

  async countLapses(): Promise<number> {
    await this.check();
    await this.renew();
    this.revoked.throwIfAborted();
    return this.lapses;
  }
}
