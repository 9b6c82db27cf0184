/**
 * Forwards Prometheus alerts to the environment's alert destination: when an alert fires, daily while it lasts, and
 * when it resolves. The alerts of one rule that differ only in feed and pair form one page.
 */
import type { IncomingMessage } from "node:http";
import { tryParseJson } from "../shared/http";
import type { OpenPage, PageSource } from "./open-pages";

/** Size limit for one request from Prometheus. */
const MAX_REQUEST_BYTES = 2 ** 20;
/**
 * A firing alert repeats daily, because a certificate expiry warning lasts a month and a single message is easily
 * forgotten.
 */
const ALERT_REPEAT_MS = 86_400_000;
/** How long a stale feed waits for others with the same cause: two of Prometheus' evaluations. */
const GROUP_WAIT_MS = 30_000;
/** Shortest time between two pages about stale feeds. One cause exceeds the feeds' different limits one by one. */
const GROUP_INTERVAL_MS = 300_000;
/** Prometheus resends a firing alert every 75 s at most. A replaced Prometheus never resolves its predecessor's. */
const RESENT_WITHIN_MS = 160_000;

/** An alert in the format that Prometheus posts to /api/v2/alerts. */
interface PrometheusAlert {
  labels: Record<string, string>;
  /** `resolve_after_seconds` is how long the condition must be absent before the resolution is sent. */
  annotations?: { summary?: string; help?: string; group_summary?: string; resolve_after_seconds?: string };
  endsAt?: string;
}

interface TrackedAlert {
  alert: PrometheusAlert;
  firstSeenAt: number;
  seenAt: number;
  /** When the alert expires, unless Prometheus sends it again. */
  expiresAt: number;
  resolvedAt?: number;
  isPaged: boolean;
}

interface AlertGroup {
  /** The labels that all members share. */
  labels: Record<string, string>;
  members: Map<string, TrackedAlert>;
  sentAt: number;
}

const isFiring = ({ resolvedAt }: TrackedAlert): boolean => resolvedAt === undefined;

export class PrometheusAlertForwarder implements PageSource {
  private readonly groups = new Map<string, AlertGroup>();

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
    this.forgetExpired();
    for (const alert of alerts) this.track(alert);
    this.sendDueAlerts();
    return 200;
  }

  /** Must also be called every few seconds, because grouped pages and some resolutions are delayed. */
  sendDueAlerts(): void {
    this.forgetExpired();
    for (const group of this.groups.values()) {
      this.pageIfDue(group);
      this.resolveIfDue(group);
    }
  }

  listOpenPages(): OpenPage[] {
    return [...this.groups.values()].flatMap(({ labels: { severity = "warning", ...labels }, members, sentAt }) => {
      const firing = [...members.values()].filter((it) => isFiring(it) && this.now() - it.seenAt < RESENT_WITHIN_MS);
      if (firing.length === 0 || sentAt === -Infinity) return [];
      const id = ["measured", labels.alertname, labels.node, labels.disk].filter(Boolean).join(":");
      return [{ id, severity, summary: formatPage(firing) }];
    });
  }

  private forgetExpired(): void {
    for (const [key, { members }] of this.groups) {
      for (const [name, member] of members) if (isFiring(member) && member.expiresAt < this.now()) members.delete(name);
      if (members.size === 0) this.groups.delete(key);
    }
  }

  private track(alert: PrometheusAlert): void {
    const now = this.now();
    const { feed = "", pair = "", ...labels } = alert.labels;
    const [key, name] = [JSON.stringify(Object.entries(labels).sort()), `${feed} ${pair}`];
    const group: AlertGroup = this.groups.get(key) ?? { labels, members: new Map(), sentAt: -Infinity };
    const known = group.members.get(name);
    const end = Date.parse(alert.endsAt ?? "");
    if (end <= now) {
      if (known && group.sentAt > -Infinity) known.resolvedAt ??= now;
      else group.members.delete(name);
    } else if (known || !this.isCovered(alert.labels)) {
      const { firstSeenAt = now, isPaged = false } = known ?? {};
      group.members.set(name, { alert, firstSeenAt, seenAt: now, expiresAt: end || Infinity, isPaged });
      this.groups.set(key, group);
    }
  }

  private pageIfDue(group: AlertGroup): void {
    const now = this.now();
    const firing = [...group.members.values()].filter(isFiring);
    const isDue = ({ alert, isPaged, firstSeenAt }: TrackedAlert): boolean =>
      isPaged
        ? now - group.sentAt >= ALERT_REPEAT_MS
        : !alert.labels.feed || (now - firstSeenAt >= GROUP_WAIT_MS && now - group.sentAt >= GROUP_INTERVAL_MS);
    if (!firing.some(isDue)) return;
    group.sentAt = now;
    for (const member of firing) member.isPaged = true;
    const { alertname, severity = "warning", ...facts } = group.labels;
    this.sendAlert(severity, formatPage(firing), { alert: alertname, ...facts });
  }

  /** Forgets the members that have recovered for long enough, and sends the resolution after the last. */
  private resolveIfDue({ labels: { alertname, severity: _, ...facts }, members }: AlertGroup): void {
    const recovered = [...members].filter(
      ([, { alert, resolvedAt = Infinity }]) =>
        this.now() - resolvedAt >= Number(alert.annotations?.resolve_after_seconds ?? 0) * 1_000,
    );
    for (const [name] of recovered) members.delete(name);
    if (recovered.length === 0 || members.size > 0) return;
    const { annotations = {} } = recovered[0][1].alert;
    const summary = annotations.group_summary ?? annotations.summary ?? alertname;
    this.sendAlert("info", `Resolved: ${summary}`, { alert: alertname, ...facts });
  }
}

function formatPage(members: readonly TrackedAlert[]): string {
  const { labels, annotations = {} } = members[0].alert;
  const summary = annotations.group_summary
    ? `${annotations.group_summary}: ${nameFeeds(members)}`
    : (annotations.summary ?? labels.alertname);
  return `${summary}. ${annotations.help ?? ""}`.trim();
}

/** Names feeds with the same pairs together: "ticker, trades of BTC-USDT, ETH-USDT; funding of BTC-USDT". */
function nameFeeds(members: readonly TrackedAlert[]): string {
  const series = members.map(({ alert }) => alert.labels);
  const feedsByPairs = new Map<string, string[]>();
  for (const feed of new Set(series.map((it) => it.feed).sort())) {
    const pairs = series.flatMap((it) => (it.feed === feed ? [it.pair] : []));
    const key = pairs.sort().join(", ");
    feedsByPairs.set(key, [...(feedsByPairs.get(key) ?? []), feed]);
  }
  return [...feedsByPairs].map(([pairs, feeds]) => `${feeds.join(", ")} of ${pairs}`).join("; ");
}
