/**
 * Forwards Prometheus alerts to the environment's alert destination: when an alert fires, daily while it lasts, and
 * when it resolves.
 */
import type { IncomingMessage } from "node:http";
import { parsed } from "./http";

/** Size limit for one request from Prometheus. */
const MOST_BYTES = 2 ** 20;
/**
 * A firing alert repeats daily, because a certificate expiry warning lasts a month and a single message is easily
 * forgotten.
 */
const REPEAT_MS = 86_400_000;

/** An alert in the format that Prometheus posts to /api/v2/alerts. */
export interface Measured {
  labels: Record<string, string>;
  annotations?: Record<string, string>;
  endsAt?: string;
}

export class MeasuredAlerts {
  /** Forwarded alerts, by label set. Each expires at `end` unless Prometheus sends it again. */
  private readonly told = new Map<string, { end: number; sentAt: number }>();

  /** @param isCovered Returns whether an outage page already covers the alert with these labels. */
  constructor(
    private readonly now: () => number,
    private readonly tell: (severity: string, summary: string, facts: Record<string, string>) => void,
    private readonly isCovered: (labels: Record<string, string>) => boolean = () => false,
  ) {}

  /** Handles a request from Prometheus, and returns the HTTP status for the response. */
  async take(request: IncomingMessage): Promise<number> {
    let text = "";
    for await (const chunk of request) {
      text += chunk;
      if (text.length > MOST_BYTES) return 413;
    }
    const alerts = parsed<Measured[]>(text);
    if (!Array.isArray(alerts) || alerts.some((alert) => typeof alert?.labels?.alertname !== "string")) return 400;
    for (const alert of alerts) this.hear(alert);
    return 200;
  }

  private hear({ labels, annotations = {}, endsAt }: Measured): void {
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
