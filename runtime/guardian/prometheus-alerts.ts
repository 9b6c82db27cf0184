/**
 * Forwards Prometheus alerts to the environment's alert destination: when an alert fires, daily while it lasts, and
 * when it resolves.
 */
import type { IncomingMessage } from "node:http";
import { tryParseJson } from "../shared/http";

/** Size limit for one request from Prometheus. */
const MAX_REQUEST_BYTES = 2 ** 20;
/**
 * A firing alert repeats daily, because a certificate expiry warning lasts a month and a single message is easily
 * forgotten.
 */
const ALERT_REPEAT_MS = 86_400_000;

/** An alert in the format that Prometheus posts to /api/v2/alerts. */
interface PrometheusAlert {
  labels: Record<string, string>;
  annotations?: Record<string, string>;
  endsAt?: string;
}

export class PrometheusAlertForwarder {
  /** Forwarded alerts, by label set. Each expires at `end` unless Prometheus sends it again. */
  private readonly forwarded = new Map<string, { end: number; sentAt: number }>();

  /** @param isCovered Returns whether an outage page already covers the alert with these labels. */
  constructor(
    private readonly now: () => number,
    private readonly sendAlert: (severity: string, summary: string, facts: Record<string, string>) => void,
    private readonly isCovered: (labels: Record<string, string>) => boolean = () => false,
  ) {}

  /** Handles a request from Prometheus, and returns the HTTP status for the response. */
  async handleRequest(request: IncomingMessage): Promise<number> {
    let text = "";
    for await (const chunk of request) {
      text += chunk;
      if (text.length > MAX_REQUEST_BYTES) return 413;
    }
    const alerts = tryParseJson<PrometheusAlert[]>(text);
    if (!Array.isArray(alerts) || alerts.some((alert) => typeof alert?.labels?.alertname !== "string")) return 400;
    for (const alert of alerts) this.forwardAlert(alert);
    return 200;
  }

  private forwardAlert({ labels, annotations = {}, endsAt }: PrometheusAlert): void {
    const now = this.now();
    for (const [key, { end }] of this.forwarded) if (end < now) this.forwarded.delete(key);
    const key = JSON.stringify(Object.entries(labels).sort());
    const end = Date.parse(endsAt ?? "");
    const isResolved = end <= now;
    const known = this.forwarded.get(key);
    if (!known && (isResolved || this.isCovered(labels))) return;
    const isRecent = known !== undefined && now - known.sentAt < ALERT_REPEAT_MS;
    if (isResolved) this.forwarded.delete(key);
    else this.forwarded.set(key, { end: Number.isNaN(end) ? Infinity : end, sentAt: isRecent ? known.sentAt : now });
    if (!isResolved && isRecent) return;
    const { alertname, severity = "warning", ...facts } = labels;
    const summary = annotations.summary ?? alertname;
    if (isResolved) this.sendAlert("info", `Resolved: ${summary}`, { alert: alertname, ...facts });
    else this.sendAlert(severity, `${summary}. ${annotations.help ?? ""}`.trim(), { alert: alertname, ...facts });
  }
}
