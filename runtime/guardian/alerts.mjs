/** The queue of alerts, and the heartbeat whose absence is an alert. */
import { Backlog } from "./backlog.mjs";
import { Rejected, sendAlert, sendHeartbeat } from "./destination.mjs";
import { describe } from "./http.mjs";

/** @typedef {import("./destination.mjs").Alert} Alert */
/** @typedef {import("./destination.mjs").Secrets} Secrets */
/** @typedef {import("./destination.mjs").DestinationSettings & { deadManIntervalMs: number }} AlertSettings */

/** Beyond it nobody reads them one by one. */
const MOST_WAITING = 200;
/** Statuses that blame the request's content: repeating it cannot help. */
const INVALID_CONTENT = [400, 413, 422];
/** After so many rejections of another kind, the content is suspected too. */
const MAX_REJECTIONS = 3;
const RATE_LIMITED = 429;

export class Alerts {
  /** @param {AlertSettings} settings @param {Secrets} secrets @param {import("./watch.mjs").Runtime} runtime */
  constructor(settings, secrets, { now, log }) {
    this.post = (/** @type {Alert} */ alert) => sendAlert(settings, secrets, alert);
    this.log = log;
    /** Of the alert at the head of the queue. */
    this.rejections = 0;
    /** Why the last delivery failed; undefined after a success. @type {string | undefined} */
    this.failure = undefined;
    this.backlog = new Backlog((/** @type {Alert} */ alert) => this.deliver(alert), {
      limit: MOST_WAITING,
      expendable: ({ severity }) => severity !== "critical",
      onFailure: (error) => {
        this.failure = describe(error);
        if (error instanceof Rejected) this.backlog.notBefore = Math.max(this.backlog.notBefore, now() + error.retryAfterMs);
        log("warning", `an alert cannot be delivered, ${this.backlog.waiting.length} queued: ${this.failure}`);
      },
      now,
    });
  }

  /** @param {Alert} alert */
  send(alert) {
    this.backlog.add(alert);
  }

  /** Delivers the queue without waiting for the backoff. @returns {Promise<string | undefined>} why it failed */
  async flushNow() {
    this.backlog.notBefore = -Infinity;
    await this.backlog.flush();
    return this.failure;
  }

  /**
   * Replaces a rejected alert with a short notice, so that it does not block the queue. If the notice is rejected
   * too, the destination is at fault, and the alert stays queued.
   * @param {Alert} alert @returns {Promise<void>}
   */
  async deliver(alert) {
    try {
      await this.post(alert);
    } catch (error) {
      if (!(error instanceof Rejected) || error.status === RATE_LIMITED) throw error;
      if ((this.rejections += 1) < MAX_REJECTIONS && !INVALID_CONTENT.includes(error.status)) throw error;
      const { source, environment, at, kind, severity } = alert;
      await this.post({ source, environment, at, kind: "rejected", severity, summary: `This destination rejected an alert of kind ${kind} with status ${error.status}. Read it with: gvfx logs guardian` });
      this.log("error", `the destination rejected this alert (${error.message}): ${alert.summary}`);
      this.backlog.dropped += 1;
    }
    this.rejections = 0;
    this.failure = undefined;
  }
}

export class DeadMan {
  /** @param {AlertSettings} settings @param {Secrets} secrets @param {import("./watch.mjs").Runtime} runtime */
  constructor(settings, secrets, { now, log }) {
    this.settings = settings;
    this.secrets = secrets;
    this.now = now;
    this.log = log;
    this.due = -Infinity;
    this.sent = 0;
    /** Why the last heartbeat was withheld or lost. @type {string | undefined} */
    this.failure = undefined;
  }

  /**
   * Called after each round, so a guardian that hangs falls silent.
   * @param {string | undefined} obstacle why the guardian cannot vouch for the platform
   */
  async signal(obstacle) {
    if (!this.settings.deadManUrl || this.now() < this.due) return;
    if (obstacle) return this.fail(`withheld: ${obstacle}`);
    // Twice as often as it is expected, so that one lost request raises no alarm.
    this.due = this.now() + this.settings.deadManIntervalMs / 2;
    try {
      await sendHeartbeat(this.settings, this.secrets);
      this.sent += 1;
      this.failure = undefined;
    } catch (error) {
      this.fail(`not delivered: ${describe(error)}`);
    }
  }

  /** @param {string} reason @returns {void} */
  fail(reason) {
    if (reason !== this.failure) this.log("warning", `the heartbeat was ${reason}`);
    this.failure = reason;
  }
}
