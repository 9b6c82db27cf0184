/** Holds alerts until the destination has accepted them. A slow or rejected one does not delay the others. */
import {
  AlertRejectedError,
  resolveLiteralOrSecretUrl,
  sendAlert,
  sendIncidentEvent,
} from "../../shared/alert-destination";
import { selectAlertFormat, type Alert, type AlertSecrets, type DestinationSettings } from "../../shared/alert-formats";
import { describeError } from "../../shared/errors";
import { sendHttpRequest } from "../../shared/http";
import type { ClockAndLogger } from "../clock-and-logger";
import { AlertQueue, findPageId, isCritical, type QueuedAlert } from "./alert-queue";
import { composeAlert, hasUnseen, isUrgent, planBatches, STORM_SIZE, type Batch } from "./batches";
import { DeliveryPacer } from "./delivery-pacer";
import { PagerDutyIncidents } from "./pagerduty-incidents";
import type { PageStore } from "./store";

/** HTTP statuses that indicate an invalid request body, so a retry cannot succeed. */
const INVALID_CONTENT_STATUSES = [400, 413, 422];
/** Number of rejections after which an alert's body is presumed invalid, even if the HTTP status does not say so. */
const MAX_REJECTIONS = 3;
const RATE_LIMITED_STATUS = 429;
/** How long the next message waits for an answer to the previous one, so that messages usually arrive in order. */
const ORDER_WAIT_MS = 1_000;
/** Time after which an unanswered request counts as failed, and is repeated. A later answer still counts. */
const UNANSWERED_AFTER_MS = 55_000;
const REQUEST_TIMEOUT_MS = 120_000;
/** Number of failures that ends a round of deliveries, so that a destination that is down gets few requests. */
const MAX_FAILURES_PER_ROUND = 5;

/** The pages, as far as their delivery needs them. */
type Pages = Pick<PageStore, "describe" | "recordDelivery" | "isSilenced" | "repeat">;

interface Attempt {
  readonly batch: Batch;
  readonly startedAt: number;
  readonly done: Promise<void>;
}

const sendPatiently: typeof sendHttpRequest = (url, options) =>
  sendHttpRequest(url, { ...options, timeoutMs: REQUEST_TIMEOUT_MS });

export class Outbox {
  readonly queue = new AlertQueue();
  /** Set if the destination is PagerDuty. */
  readonly incidents: PagerDutyIncidents | undefined;
  readonly counts = { delivered: 0, failures: 0, rejected: 0 };
  private readonly pacer: DeliveryPacer;
  /** The requests that await an answer. */
  private readonly attempts = new Set<Attempt>();
  private readonly attempted = new WeakSet<QueuedAlert>();
  private round: Promise<void> | undefined;
  private lastFailure: string | undefined;

  constructor(
    private readonly settings: DestinationSettings,
    private readonly secrets: AlertSecrets,
    private readonly runtime: ClockAndLogger,
    private readonly environment: string,
    private readonly pages: Pages,
  ) {
    const format = selectAlertFormat(settings, resolveLiteralOrSecretUrl(settings.destination, secrets));
    if (format === "pagerduty")
      this.incidents = new PagerDutyIncidents(
        (event, alert) => sendIncidentEvent(settings, secrets, { ...event, environment, alert }, sendPatiently),
        runtime,
      );
    // PagerDuty has no daily quota, and needs an event for each page.
    this.pacer = new DeliveryPacer(runtime.steadyNow, { hasQuota: !this.incidents });
  }

  /** Why the last delivery failed; undefined after a success, or once nothing waits. */
  get failure(): string | undefined {
    return (this.queue.size > 0 ? this.lastFailure : undefined) ?? this.incidents?.failure;
  }

  add(alert: Alert): void {
    this.incidents?.track(alert);
    this.queue.add(alert);
  }

  /** Starts the deliveries that are due. Does not wait for slow answers. Must be called every second or so. */
  flush(): Promise<void> {
    for (const attempt of this.attempts)
      if (this.runtime.steadyNow() - attempt.startedAt >= UNANSWERED_AFTER_MS)
        this.recordFailure(attempt, new Error(`no response within ${UNANSWERED_AFTER_MS} ms`));
    this.incidents?.followSilences(this.pages, (page) => this.queue.hasOpen(page));
    this.round ??= this.runRound(false).finally(() => (this.round = undefined));
    void this.round.then(() => this.incidents?.backlog.flush());
    return this.round;
  }

  /** Attempts every queued alert now, whatever pause is in effect, and waits up to `timeoutMs` for the answers. */
  async drain(timeoutMs: number): Promise<void> {
    while (this.round) await this.round;
    await (this.round = this.runRound(true).finally(() => (this.round = undefined)));
    const answers = [...this.attempts].map(({ done }) => done);
    await waitAtMost(
      timeoutMs,
      Promise.all(answers).then(() => this.incidents?.backlog.flush()),
    );
  }

  private async runRound(isForced: boolean): Promise<void> {
    const waiting = this.listIdle();
    const fresh = waiting.filter((entry) => !this.attempted.has(entry));
    const isDue = this.pacer.isRoundDue({
      hasNew: fresh.length > 0,
      hasNewUrgent: fresh.some(isUrgent),
      hasUrgent: waiting.some(isUrgent),
    });
    if (waiting.length === 0 || !(isForced || isDue)) return;
    const [tried, failuresBefore] = [new Set<QueuedAlert>(), this.counts.failures];
    let [batches, planned]: [Batch[], number] = [[], NaN];
    while (this.counts.failures - failuresBefore < MAX_FAILURES_PER_ROUND) {
      // Plan again when an alert is added, so that a critical one goes next.
      if (planned !== this.queue.added) [batches, planned] = [this.plan(tried, isForced), this.queue.added];
      const batch = batches.shift();
      if (!batch) return;
      for (const entry of batch) tried.add(entry);
      await waitAtMost(ORDER_WAIT_MS, this.attempt(batch));
      if (this.pacer.isRateLimited && this.counts.failures > failuresBefore) break;
    }
    for (const entry of this.listIdle()) this.markLate(entry);
  }

  private plan(tried: ReadonlySet<QueuedAlert>, isForced: boolean): Batch[] {
    const entries = this.listIdle()
      .filter((entry) => !tried.has(entry) && (isForced || this.pacer.isWithinQuota(isUrgent(entry))))
      .sort((a, b) => a.rejections - b.rejections);
    const separateUpTo = this.incidents ? Infinity : this.pacer.isSavingQuota() && !isForced ? 1 : STORM_SIZE;
    return planBatches(entries, { separateUpTo, combinesReminders: !this.incidents });
  }

  /** Returns the queued alerts that await no answer. A resolution also waits for the answer to its page. */
  private listIdle(): QueuedAlert[] {
    const busy = new Set([...this.attempts].flatMap(({ batch }) => batch));
    const pages = new Set([...busy].map(({ alert }) => findPageId(alert)));
    const isWaiting = ({ alert }: QueuedAlert): boolean => alert.change === "resolved" && pages.has(findPageId(alert));
    return this.queue.list().filter((entry) => !busy.has(entry) && !isWaiting(entry));
  }

  private attempt(batch: Batch): Promise<void> {
    // PagerDutyIncidents resolves an incident, so a resolution needs a message only if its page was never seen.
    if (this.incidents && batch[0].alert.change === "resolved" && !batch.some(hasUnseen)) {
      for (const entry of batch) this.queue.remove(entry);
      return Promise.resolve();
    }
    for (const entry of batch) this.attempted.add(entry);
    const alert = composeAlert(batch, (page) => this.pages.describe(page));
    const done = this.send(alert)
      .catch((error: unknown) => this.replaceIfInvalid(batch, alert, error))
      .then(
        () => this.recordSuccess(attempt, alert),
        (error: unknown) => this.recordFailure(attempt, error),
      );
    const attempt: Attempt = { batch, startedAt: this.runtime.steadyNow(), done };
    this.attempts.add(attempt);
    return done;
  }

  private send(alert: Alert): Promise<void> {
    const page = alert.change === "resolved" ? undefined : findPageId(alert);
    if (this.incidents && page !== undefined) return this.incidents.trigger(page, alert);
    return sendAlert(this.settings, this.secrets, alert, sendPatiently);
  }

  private recordSuccess(attempt: Attempt, alert: Alert): void {
    // A repeated request for the same alerts needs no answer now.
    for (const other of this.attempts)
      if (other.batch.every((it) => attempt.batch.includes(it))) this.attempts.delete(other);
    for (const entry of attempt.batch) this.queue.remove(entry);
    [this.lastFailure, this.counts.delivered] = [undefined, this.counts.delivered + 1];
    this.pacer.recordSuccess(isCritical(alert));
    this.pages.recordDelivery(alert);
  }

  private recordFailure(attempt: Attempt, error: unknown): void {
    if (!this.attempts.delete(attempt)) return;
    for (const entry of attempt.batch) this.markLate(entry);
    [this.lastFailure, this.counts.failures] = [describeError(error), this.counts.failures + 1];
    const rejection = error instanceof AlertRejectedError ? error : undefined;
    this.pacer.recordFailure(
      attempt.startedAt,
      rejection?.retryAfterMs ?? 0,
      rejection?.status === RATE_LIMITED_STATUS,
    );
    this.runtime.log("warning", `an alert cannot be delivered, ${this.queue.size} queued: ${this.lastFailure}`);
  }

  private markLate(entry: QueuedAlert): void {
    entry.isLate = true;
    this.attempted.add(entry);
  }

  /**
   * Replaces a rejected alert with a short notice, so that it is not retried for ever. If the notice is rejected too,
   * the destination is at fault, and the alert stays queued.
   */
  private async replaceIfInvalid(batch: Batch, alert: Alert, error: unknown): Promise<void> {
    if (!(error instanceof AlertRejectedError) || error.status === RATE_LIMITED_STATUS) throw error;
    const rejections = Math.max(...batch.map((entry) => (entry.rejections += 1)));
    if (rejections < MAX_REJECTIONS && !INVALID_CONTENT_STATUSES.includes(error.status)) throw error;
    const { source, at, kind, change, pages } = alert;
    const severity = isCritical(alert) ? "critical" : "warning";
    const summary = `This destination rejected an alert of kind ${kind} with status ${error.status}. Read it with: gvfx logs guardian`;
    const about = batch.length === 1 && { change, pages };
    await this.send({ source, environment: this.environment, at, kind: "rejected", severity, summary, ...about });
    // Retry the original alert once, because the destination may have recovered just before it accepted the notice.
    await this.send(alert).catch(() => {
      this.runtime.log("error", `the destination rejected this alert (${error.message}): ${alert.summary}`);
      this.counts.rejected += 1;
    });
  }
}

function waitAtMost(ms: number, promise: Promise<unknown>): Promise<unknown> {
  let timer: NodeJS.Timeout;
  const timeout = new Promise((resolve) => (timer = setTimeout(resolve, ms)));
  return Promise.race([promise, timeout]).finally(() => clearTimeout(timer));
}
