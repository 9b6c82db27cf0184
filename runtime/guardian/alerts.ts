/** Queues alerts for delivery, and sends the heartbeat to the dead man's switch, which alerts when heartbeats stop. */
import { DeliveryQueue } from "./delivery-queue";
import {
  AlertRejectedError,
  sendAlert,
  sendHeartbeat,
  type Alert,
  type DestinationSettings,
  type AlertSecrets,
} from "../shared/alert-destination";
import { describeError } from "../shared/errors";
import type { ClockAndLogger } from "./clock-and-logger";

export type AlertSettings = DestinationSettings & { deadManIntervalMs: number };

/** Queue limit. An operator would not read more alerts than this individually. */
const MAX_QUEUED_ALERTS = 200;
/** HTTP statuses that indicate an invalid request body, so a retry cannot succeed. */
const INVALID_CONTENT_STATUSES = [400, 413, 422];
/**
 * Number of rejections, with a status outside INVALID_CONTENT_STATUSES, after which an alert's content is presumed
 * invalid too.
 */
const MAX_REJECTIONS = 3;
const RATE_LIMITED_STATUS = 429;

export class AlertQueue {
  private readonly post: (alert: Alert) => Promise<void>;
  private readonly log: ClockAndLogger["log"];
  /** Number of times that the alert at the head of the queue has been rejected. */
  private rejections = 0;
  /** Why the last delivery failed; undefined after a success. */
  failure: string | undefined;
  readonly backlog: DeliveryQueue<Alert>;

  constructor(settings: AlertSettings, secrets: AlertSecrets, { now, log }: ClockAndLogger) {
    this.post = (alert: Alert) => sendAlert(settings, secrets, alert);
    this.log = log;
    this.backlog = new DeliveryQueue((alert) => this.deliver(alert), {
      limit: MAX_QUEUED_ALERTS,
      expendable: ({ severity }) => severity !== "critical",
      onFailure: (error) => {
        this.failure = describeError(error);
        if (error instanceof AlertRejectedError)
          this.backlog.notBefore = Math.max(this.backlog.notBefore, now() + error.retryAfterMs);
        log("warning", `an alert cannot be delivered, ${this.backlog.waiting.length} queued: ${this.failure}`);
      },
      now,
    });
  }

  send(alert: Alert): void {
    this.backlog.add(alert);
  }

  /** Delivers the queued alerts without waiting for the backoff. Returns the error message if delivery fails. */
  async flushNow(): Promise<string | undefined> {
    this.backlog.notBefore = -Infinity;
    await this.backlog.flush();
    return this.failure;
  }

  /**
   * Replaces a rejected alert with a short notice, so that it does not block the queue. If the notice is rejected
   * too, the destination is at fault, and the alert stays queued.
   */
  private async deliver(alert: Alert): Promise<void> {
    try {
      await this.post(alert);
    } catch (error) {
      if (!(error instanceof AlertRejectedError) || error.status === RATE_LIMITED_STATUS) throw error;
      if ((this.rejections += 1) < MAX_REJECTIONS && !INVALID_CONTENT_STATUSES.includes(error.status)) throw error;
      const { source, environment, at, kind, severity } = alert;
      await this.post({
        source,
        environment,
        at,
        kind: "rejected",
        severity,
        summary: `This destination rejected an alert of kind ${kind} with status ${error.status}. Read it with: gvfx logs guardian`,
      });
      this.log("error", `the destination rejected this alert (${error.message}): ${alert.summary}`);
      this.backlog.dropped += 1;
    }
    this.rejections = 0;
    this.failure = undefined;
  }
}

export class HeartbeatSender {
  private readonly now: () => number;
  private readonly log: ClockAndLogger["log"];
  nextDueAt = -Infinity;
  sent = 0;
  /** Why the last heartbeat was withheld or lost. */
  failure: string | undefined;

  constructor(
    private readonly settings: AlertSettings,
    private readonly secrets: AlertSecrets,
    { now, log }: ClockAndLogger,
  ) {
    this.now = now;
    this.log = log;
  }

  /**
   * Sends a heartbeat to the dead man's switch if one is due. Called after each round of the guardian's main loop, so
   * heartbeats stop if that loop hangs.
   * @param obstacle Reason to withhold the heartbeat, if the guardian cannot confirm the platform's health.
   */
  async sendIfDue(obstacle: string | undefined): Promise<void> {
    if (!this.settings.deadManUrl || this.now() < this.nextDueAt) return;
    if (obstacle) return this.recordFailure(`withheld: ${obstacle}`);
    // Send heartbeats twice per expected interval, so that one lost request raises no alarm.
    this.nextDueAt = this.now() + this.settings.deadManIntervalMs / 2;
    try {
      await sendHeartbeat(this.settings, this.secrets);
      this.sent += 1;
      this.failure = undefined;
    } catch (error) {
      this.recordFailure(`not delivered: ${describeError(error)}`);
    }
  }

  private recordFailure(reason: string): void {
    if (reason !== this.failure) this.log("warning", `the heartbeat was ${reason}`);
    this.failure = reason;
  }
}
