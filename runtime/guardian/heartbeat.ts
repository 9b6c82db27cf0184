/** Sends the heartbeat to the dead man's switch, which alerts when heartbeats stop. */
import { sendHeartbeat } from "../shared/alert-destination";
import type { AlertSecrets } from "../shared/alert-formats";
import { describeError } from "../shared/errors";
import type { ClockAndLogger } from "./clock-and-logger";
import type { AlertSettings } from "./config";
import type { PageStore } from "./paging/store";

/**
 * How long heartbeats may fail before a warning. A working dead man's switch has alerted by then, so the warning
 * matters only if the switch was deleted or its URL is wrong.
 */
const WARN_AFTER_MS = 600_000;

export class HeartbeatSender {
  nextDueAt = -Infinity;
  sent = 0;
  /** Why the last heartbeat was withheld or lost. */
  failure: string | undefined;

  constructor(
    private readonly settings: AlertSettings,
    private readonly secrets: AlertSecrets,
    private readonly runtime: ClockAndLogger,
    private readonly pages: PageStore,
  ) {}

  /**
   * Sends a heartbeat if one is due. Called after each round of the guardian's main loop, so heartbeats stop if that
   * loop hangs.
   * @param obstacle Reason to withhold the heartbeat, if the guardian cannot confirm the platform's health.
   */
  async sendIfDue(obstacle: string | undefined): Promise<void> {
    if (!this.settings.deadManUrl || this.runtime.steadyNow() < this.nextDueAt) return;
    if (obstacle) return this.recordFailure(`withheld: ${obstacle}`);
    // Send heartbeats twice per expected interval, so that one lost request raises no alarm.
    this.nextDueAt = this.runtime.steadyNow() + this.settings.deadManIntervalMs / 2;
    try {
      await sendHeartbeat(this.settings, this.secrets);
      [this.sent, this.failure] = [this.sent + 1, undefined];
      this.pages.resolve("heartbeat", "Resolved: the dead man's switch accepts the heartbeat.");
    } catch (error) {
      this.recordFailure(`not delivered: ${describeError(error)}`);
      const summary = `The heartbeat to the dead man's switch was ${this.failure}. The loss of both app nodes may go unreported. Fix: check alerts.deadManUrl`;
      this.pages.raise("heartbeat", "heartbeat", { severity: "warning", summary, delayMs: WARN_AFTER_MS });
    }
  }

  private recordFailure(reason: string): void {
    if (reason !== this.failure) this.runtime.log("warning", `the heartbeat was ${reason}`);
    this.failure = reason;
  }
}
