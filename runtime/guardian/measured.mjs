/** Alerts of Prometheus, on their way to the environment's destination: when it fires, daily while it lasts, and when it resolves. */
import { parsed } from "./http.mjs";

/** Of what Prometheus sends at once. */
const MOST_BYTES = 2 ** 20;
/** A certificate warns for a month; one message is easily forgotten. */
const REPEAT_MS = 86_400_000;

/** As Prometheus posts them to /api/v2/alerts. @typedef { { labels: Record<string, string>, annotations?: Record<string, string>, endsAt?: string }} Measured */

export class MeasuredAlerts {
  /**
   * @param {() => number} now @param {(severity: string, summary: string, facts: Record<string, string>) => void} tell
   * @param {(labels: Record<string, string>) => boolean} [isCovered] whether an outage has already paged for it
   */
  constructor(now, tell, isCovered = () => false) {
    this.isCovered = isCovered;
    this.now = now;
    this.tell = tell;
    /** Those that were told, and when each ends unless it is heard of again. @type {Map<string, { end: number, sentAt: number }>} */
    this.told = new Map();
  }

  /** @param {import("node:http").IncomingMessage} request @returns {Promise<number>} status of the answer */
  async take(request) {
    let text = "";
    for await (const chunk of request) {
      text += chunk;
      if (text.length > MOST_BYTES) return 413;
    }
    const alerts = parsed(text);
    if (!Array.isArray(alerts) || alerts.some((alert) => typeof alert?.labels?.alertname !== "string")) return 400;
    for (const alert of alerts) this.hear(alert);
    return 200;
  }

  /** @param {Measured} alert */
  hear({ labels, annotations = {}, endsAt }) {
    const now = this.now();
    for (const [key, { end }] of this.told) if (end < now) this.told.delete(key);
    const key = JSON.stringify(Object.entries(labels).sort());
    const end = Date.parse(endsAt ?? "");
    const over = end <= now;
    const known = this.told.get(key);
    if (!known && (over || this.isCovered(labels))) return;
    const isRecent = known !== undefined && now - known.sentAt < REPEAT_MS;
    if (over) this.told.delete(key);
    else this.told.set(key, { end: Number.isNaN(end) ? Infinity : end, sentAt: isRecent ? known.sentAt : now });
    if (!over && isRecent) return;
    const { alertname, severity = "warning", ...facts } = labels;
    const summary = annotations.summary ?? alertname;
    if (over) this.tell("info", `Resolved: ${summary}`, { alert: alertname, ...facts });
    else this.tell(severity, `${summary}. ${annotations.help ?? ""}`.trim(), { alert: alertname, ...facts });
  }
}
