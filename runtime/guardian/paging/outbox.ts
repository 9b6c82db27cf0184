/** Holds alerts until the destination has accepted them. */
import { AlertRejectedError, sendAlert } from "../../shared/alert-destination";
import type { Alert, AlertSecrets, DestinationSettings } from "../../shared/alert-formats";
import { describeError } from "../../shared/errors";
import type { ClockAndLogger } from "../clock-and-logger";
import { DeliveryQueue } from "../delivery-queue";

/** Queue limit. An operator would not read more alerts than this individually. */
const MAX_QUEUED_ALERTS = 200;
/** HTTP statuses that indicate an invalid request body, so a retry cannot succeed. */
const INVALID_CONTENT_STATUSES = [400, 413, 422];
/** Number of rejections after which an alert's body is presumed invalid, even if the HTTP status does not say so. */
const MAX_REJECTIONS = 3;
const RATE_LIMITED_STATUS = 429;
/**
 * Maximum delay between delivery attempts, even if Retry-After is longer. `critical` applies while a critical alert is
 * queued.
 */
const MAX_PAUSE_MS = { critical: 55_000, other: 600_000 };

export const isCritical = ({ severity }: Alert): boolean => severity === "critical";
const isAbout = ({ pages = [] }: Alert, id: string): boolean => pages.some((page) => page.id === id);

/**
 * Selects the next notification to deliver. Critical ones go first, but never overtake an earlier notification about
 * the same alert.
 */
function selectNext(waiting: readonly Alert[]): Alert {
  const urgent = waiting.find(isCritical) ?? waiting[0];
  return waiting.find((alert) => urgent.pages?.some(({ id }) => isAbout(alert, id))) ?? urgent;
}

export class Outbox {
  /** Number of rejections since the last delivery. */
  private rejections = 0;
  private attemptedAt = -Infinity;
  /** Why the last delivery failed; undefined after a success. */
  failure: string | undefined;
  readonly backlog: DeliveryQueue<Alert>;

  constructor(
    private readonly settings: DestinationSettings,
    private readonly secrets: AlertSecrets,
    private readonly runtime: ClockAndLogger,
    private readonly onDelivery: (alert: Alert) => void,
  ) {
    const { now, log } = runtime;
    this.backlog = new DeliveryQueue((alert) => this.deliver(alert), {
      limit: MAX_QUEUED_ALERTS,
      expendable: (alert) => !isCritical(alert),
      selectNext,
      onFailure: (error) => {
        this.failure = describeError(error);
        if (error instanceof AlertRejectedError)
          this.backlog.notBefore = Math.max(this.backlog.notBefore, now() + error.retryAfterMs);
        log("warning", `an alert cannot be delivered, ${this.backlog.waiting.length} queued: ${this.failure}`);
      },
      now,
    });
  }

  isQueued(id: string): boolean {
    return this.backlog.waiting.some((alert) => isAbout(alert, id));
  }

  /** Delivers the queued alerts, unless the backoff after a failure is still in effect. */
  flush({ ignorePause = false }: { ignorePause?: boolean } = {}): Promise<void> {
    const longestMs = MAX_PAUSE_MS[this.backlog.waiting.some(isCritical) ? "critical" : "other"];
    if (ignorePause || Math.abs(this.runtime.now() - this.attemptedAt) >= longestMs) this.backlog.notBefore = -Infinity;
    return this.backlog.flush();
  }

  private async deliver(alert: Alert): Promise<void> {
    this.attemptedAt = this.runtime.now();
    await sendAlert(this.settings, this.secrets, alert).catch((error: unknown) => this.replaceIfInvalid(alert, error));
    [this.rejections, this.failure] = [0, undefined];
    this.onDelivery(alert);
  }

  /**
   * Replaces a rejected alert with a short notice, so that it does not block the queue. If the notice is rejected
   * too, the destination is at fault, and the alert stays queued.
   */
  private async replaceIfInvalid(alert: Alert, error: unknown): Promise<void> {
    if (!(error instanceof AlertRejectedError) || error.status === RATE_LIMITED_STATUS) throw error;
    if ((this.rejections += 1) < MAX_REJECTIONS && !INVALID_CONTENT_STATUSES.includes(error.status)) throw error;
    const { source, environment, at, kind, change, pages } = alert;
    const severity = isCritical(alert) ? "critical" : "warning";
    const summary = `This destination rejected an alert of kind ${kind} with status ${error.status}. Read it with: gvfx logs guardian`;
    const notice = { source, environment, at, kind: "rejected", severity, summary, change, pages };
    await sendAlert(this.settings, this.secrets, notice);
    // Retry the original alert once, because the destination may have recovered just before it accepted the notice.
    await sendAlert(this.settings, this.secrets, alert).catch(() => {
      this.runtime.log("error", `the destination rejected this alert (${error.message}): ${alert.summary}`);
      this.backlog.dropped += 1;
    });
  }
}
