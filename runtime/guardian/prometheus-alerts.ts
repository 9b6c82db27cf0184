/**
 * Converts Prometheus alerts to the guardian's alert conditions. Alerts of one rule that differ only in market data
 * feed and trading pair are grouped into one incident.
 */
import { tryParseJson } from "../shared/http";
import type { AlertCondition } from "./paging/conditions";
import type { PageStore } from "./paging/store";

/**
 * How long an alert about a stale market data feed waits to be grouped with others: two Prometheus evaluation
 * intervals.
 */
const GROUP_WAIT_MS = 30_000;
/**
 * Minimum time between two notifications about stale market data feeds, because one outage makes them stale one by one.
 */
const GROUP_INTERVAL_MS = 300_000;
/** Time within which Prometheus resends a firing alert: twice its longest interval of 75 s, plus a margin. */
const RESENT_WITHIN_MS = 160_000;
/** Prometheus counts as running if its scrapes of the guardian are at most this far apart. It scrapes every 15 s. */
const MAX_SCRAPE_GAP_MS = 50_000;

export interface PrometheusRuleSettings {
  /** How long the rule's condition must last before it fires. */
  readonly forMs: number;
  /** How long the alert must be absent before the resolution is sent. */
  readonly resolveAfterMs?: number;
}

/** An alert in the format that Prometheus posts to /api/v2/alerts. */
interface PrometheusAlert {
  labels: Record<string, string>;
  /**
   * `worse_at` lists the thresholds of `value` at which the operator is notified again, in order of increasing
   * severity.
   */
  annotations?: { summary?: string; help?: string; group_summary?: string; value?: string; worse_at?: string };
  endsAt?: string;
}

interface ReceivedAlert extends PrometheusAlert {
  page: string;
  key: string;
  receivedAt: number;
  isFiring: boolean;
}

export class PrometheusAlertMonitor {
  private readonly alerts = new Map<string, ReceivedAlert>();
  /** Start and end of the latest uninterrupted series of scrapes, which prove that Prometheus reaches this guardian. */
  private scrapes = { since: Infinity, last: -Infinity };

  /** @param rules by alert name */
  constructor(
    private readonly rules: Readonly<Record<string, PrometheusRuleSettings | undefined>>,
    private readonly pages: PageStore,
    private readonly now: () => number,
  ) {}

  /** Records the alerts in a request from Prometheus. Returns false if it is malformed. */
  receive(body: string): boolean {
    const alerts = tryParseJson<PrometheusAlert[]>(body);
    if (!Array.isArray(alerts) || alerts.some((alert) => typeof alert?.labels?.alertname !== "string")) return false;
    // Ignore Prometheus' Outage alert, which duplicates the guardian's own outage alert.
    for (const alert of alerts.filter(({ labels }) => labels.alertname !== "Outage")) {
      const { alertname, node, disk, feed, pair } = alert.labels;
      const [page, key] = [
        ["measured", alertname, node, disk],
        [feed, pair],
      ].map((it) => it.filter(Boolean).join(":"));
      const isFiring = !(Date.parse(alert.endsAt ?? "") <= this.now());
      this.alerts.set(`${page} ${key}`, { ...alert, page, key, receivedAt: this.now(), isFiring });
    }
    return true;
  }

  recordScrape(): void {
    const now = this.now();
    this.scrapes = {
      since: Math.abs(now - this.scrapes.last) > MAX_SCRAPE_GAP_MS ? now : this.scrapes.since,
      last: now,
    };
  }

  /** Passes the received Prometheus alerts to the guardian's alert store. Must be called every few seconds. */
  report(): void {
    const now = this.now();
    for (const [name, { page, receivedAt, isFiring }] of this.alerts) {
      const isNeeded = !isFiring && this.pages.listIds(page).length > 0;
      if (!isNeeded && Math.abs(now - receivedAt) >= RESENT_WITHIN_MS) this.alerts.delete(name);
    }
    const received = [...this.alerts.values()];
    for (const id of new Set([...received.map(({ page }) => page), ...this.pages.listIds("measured:")])) {
      const own = received.filter(({ page }) => page === id);
      const [, name] = id.split(":");
      const { forMs = 0, resolveAfterMs } = this.rules[name] ?? {};
      const { summary = id, help = "", group_summary: title } = own[0]?.annotations ?? {};
      // A restarted Prometheus never resolves earlier alerts, so treat an alert as ended if it is not resent in time.
      const { since, last } = this.scrapes;
      const isAbsent = Math.abs(now - last) <= MAX_SCRAPE_GAP_MS && last - since >= forMs + RESENT_WITHIN_MS;
      const conditions = own.filter(({ isFiring }) => isFiring).map(toCondition);
      this.pages.report(id, conditions, {
        kind: "measured",
        resolveAfterMs,
        describeRecovery: (key) =>
          isAbsent || own.some((alert) => alert.key === key) ? `Resolved: ${title ?? summary}` : undefined,
        ...(title && {
          hasCommonCause: true,
          minIntervalMs: GROUP_INTERVAL_MS,
          format: (feeds: readonly AlertCondition[]) => ({ summary: `${title}: ${nameFeeds(feeds)}. ${help}` }),
        }),
      });
    }
  }
}

function toCondition({ key, labels, annotations = {} }: ReceivedAlert): AlertCondition {
  const worseAt = annotations.worse_at?.split(" ").map(Number) ?? [];
  const { alertname, severity, feed, pair: _, ...facts } = labels;
  const direction = worseAt[0] > worseAt[worseAt.length - 1] ? -1 : 1;
  return {
    key,
    severity: severity === "critical" ? "critical" : "warning",
    level: worseAt.filter((step) => direction * (Number(annotations.value) - step) >= 0).length,
    summary: `${annotations.summary ?? alertname}. ${annotations.help ?? ""}`.trim(),
    facts: { alert: alertname, ...facts },
    delayMs: feed ? GROUP_WAIT_MS : 0,
  };
}

/** Lists feeds, grouped by their trading pairs: "ticker, trades of BTC-USDT, ETH-USDT; funding of BTC-USDT". */
function nameFeeds(conditions: readonly AlertCondition[]): string {
  const series = conditions.map(({ key = "" }) => key.split(":"));
  const feedsByPairs = new Map<string, string[]>();
  for (const feed of new Set(series.map(([name]) => name).sort())) {
    const pairs = series.flatMap(([name, pair]) => (name === feed ? [pair] : []));
    const key = pairs.sort().join(", ");
    feedsByPairs.set(key, [...(feedsByPairs.get(key) ?? []), feed]);
  }
  return [...feedsByPairs].map(([pairs, feeds]) => `${feeds.join(", ")} of ${pairs}`).join("; ");
}
