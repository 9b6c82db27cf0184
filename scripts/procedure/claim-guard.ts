/** Stops a command from making further changes once its lock in Consul (its claim) may have been taken over. */
import { setMaxListeners } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { ClaimRevokedError, type WriteGuard } from "../command/write-guard";

/** How long a command retries Consul after this computer wakes from sleep, before it gives up its lock (claim). */
const RECONNECT_MS = 60_000;
const RETRY_MS = 2_000;

/** Blocks writes once the claim (a lock in Consul) is revoked. Uses the wall clock, which also advances in sleep. */
export class ClaimWriteGuard implements WriteGuard {
  private readonly controller = new AbortController();
  readonly revoked: AbortSignal = this.controller.signal;
  private renewedAt = Date.now();
  private awakeAt = Date.now();
  private wokeAt = 0;
  private lapses = 0;

  /**
   * @param renew renews the claim (the command's lock in Consul), and reports the result to this guard
   * @param timeoutMs time without a renewal after which another process may override the claim
   */
  constructor(
    private readonly renew: () => Promise<void>,
    private readonly timeoutMs: number,
  ) {
    setMaxListeners(0, this.revoked);
  }

  /** Detects that this process was suspended. Must be called more often than every `timeoutMs`. */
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
      new ClaimRevokedError(
        `${reason}\nThe command stopped without cleaning up or rolling back, because that could undo newer work.\n` +
          "Fix: see what is unfinished, and how to resume it: gvfx status",
      ),
    );
  }

  /**
   * Throws if the claim (the command's lock in Consul) is revoked. An unreachable Consul is tolerated, because the
   * command may be repairing it, unless this process has been suspended since it last renewed the claim.
   */
  async check(): Promise<void> {
    this.tick();
    if (!this.revoked.aborted && Date.now() - this.renewedAt > this.timeoutMs / 2) await this.renew();
    while (this.wokeAt > 0 && !this.revoked.aborted) {
      await sleep(RETRY_MS);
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
