/**
 * Reads Prometheus' alerts, and converts them to the guardian's alert conditions. Alerts of one rule that differ only
 * in market data feed and trading pair are grouped into one incident.
 *
 * Prometheus does not push them, because a route that receives alerts would need a credential.
 */
import { describeError } from "../shared/errors";
import { sendHttpRequest, tryParseJson } from "../shared/http";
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
/**
 * How long Prometheus must answer before a missing alert counts as ended. A new one needs a DNS refresh, two scrapes
 * and an evaluation, 15 s each, to find a fault again.
 */
const WARM_UP_MS = 90_000;
const READ_TIMEOUT_MS = 3_000;
/** How long the rules may be unreadable before that pages. Nomad replaces a lost Prometheus in less time. */
const UNREAD_AFTER_MS = 900_000;

const UNREAD_RULES_PAGE_ID = "prometheus:unread";

export interface PrometheusSettings {
  /** Base URL of Prometheus' API. */
  readonly url: string;
  /** By alert name. `resolveAfterMs` is how long the alert must be absent before the resolution is sent. */
  readonly rules: Readonly<Record<string, { readonly resolveAfterMs?: number } | undefined>>;
}

/** An alerting rule, as /api/v1/rules returns it. */
export interface PrometheusRule {
  name: string;
  /** "unknown" before the first evaluation. After a failed one it is "err", and `alerts` is outdated. */
  health: string;
  lastError?: string;
  alerts: PrometheusAlert[];
}

interface PrometheusAlert {
  labels: Record<string, string>;
  /**
   * `worse_at` lists the thresholds of `value` at which the operator is notified again, in order of increasing
   * severity.
   */
  annotations?: { summary?: string; help?: string; group_summary?: string; value?: string; worse_at?: string };
  /** "pending" until the condition has lasted for the rule's `for`, then "firing". */
  state: string;
}

interface KeyedAlert extends PrometheusAlert {
  page: string;
  key: string;
}

export async function readPrometheusRules(url: string): Promise<PrometheusRule[]> {
  const { status, text } = await sendHttpRequest(`${url}/api/v1/rules?type=alert`, { timeoutMs: READ_TIMEOUT_MS });
  if (status !== 200) throw new Error(`it answered ${status}`);
  const groups = tryParseJson<{ data?: { groups?: { rules: PrometheusRule[] }[] } }>(text)?.data?.groups;
  if (!Array.isArray(groups)) throw new Error("its answer lists no rules");
  return groups.flatMap(({ rules }) => rules);
}

export class PrometheusAlertMonitor {
  /** For each rule, the start of its uninterrupted series of successful reads. */
  private readableSince = new Map<string, number>();
  /** The last annotations of each page, for the text of its resolution. */
  private readonly annotations = new Map<string, PrometheusAlert["annotations"]>();

  constructor(
    private readonly settings: PrometheusSettings,
    private readonly pages: PageStore,
    private readonly steadyNow: () => number,
    private readonly readRules: typeof readPrometheusRules = readPrometheusRules,
  ) {}

  /** Reads the alerts, and passes them to the guardian's alert store. Must be called every few seconds. */
  async check(): Promise<void> {
    let [rules, alerts, failure]: [PrometheusRule[], KeyedAlert[], string?] = [[], []];
    try {
      const all = await this.readRules(this.settings.url);
      const healthy = all.filter(({ health }) => health === "ok");
      // Ignore Prometheus' Outage alert, which duplicates the guardian's own outage alert.
      alerts = healthy.flatMap(({ name, alerts }) => (name === "Outage" ? [] : alerts.map(addKeys)));
      rules = healthy;
      const missing = Object.keys(this.settings.rules).find((name) => !healthy.some((rule) => rule.name === name));
      if (missing) failure = `${missing}: ${all.find(({ name }) => name === missing)?.lastError ?? "not evaluated"}`;
    } catch (error) {
      failure = describeError(error);
    }
    this.readableSince = new Map(rules.map(({ name }) => [name, this.readableSince.get(name) ?? this.steadyNow()]));
    this.reportFailure(failure);
    const byPage = groupBy(alerts, ({ page }) => page);
    for (const id of new Set([...byPage.keys(), ...this.pages.listIds("measured:")]))
      this.reportPage(id, byPage.get(id) ?? []);
  }

  private reportFailure(failure: string | undefined): void {
    if (!failure) return this.pages.resolve(UNREAD_RULES_PAGE_ID, "Resolved: Prometheus' rules can be read again");
    this.pages.raise(UNREAD_RULES_PAGE_ID, "measured", {
      severity: "warning",
      summary: `Prometheus' rules cannot be read at ${this.settings.url} (${failure}), so failed orders, stale feeds and full disks may not page. gvfx logs metrics`,
      delayMs: UNREAD_AFTER_MS,
    });
  }

  private reportPage(id: string, alerts: readonly KeyedAlert[]): void {
    const [, name] = id.split(":");
    if (alerts.length > 0) this.annotations.set(id, alerts[0].annotations);
    const { summary = id, help = "", group_summary: title } = this.annotations.get(id) ?? {};
    const isWarm = this.steadyNow() - (this.readableSince.get(name) ?? Infinity) >= WARM_UP_MS;
    const keys = new Set(alerts.map(({ key }) => key));
    this.pages.report(id, alerts.filter(({ state }) => state === "firing").map(toCondition), {
      kind: "measured",
      resolveAfterMs: this.settings.rules[name]?.resolveAfterMs,
      // A pending alert has not ended: a new Prometheus starts the rule's `for` again.
      describeRecovery: (key) => (isWarm && !keys.has(key) ? `Resolved: ${title ?? summary}` : undefined),
      ...(title && {
        hasCommonCause: true,
        minIntervalMs: GROUP_INTERVAL_MS,
        format: (feeds: readonly AlertCondition[]) => ({ summary: `${title}: ${nameFeeds(feeds)}. ${help}` }),
      }),
    });
  }
}

/** Like `Map.groupBy`, which Node 20 lacks. */
function groupBy<T>(items: readonly T[], keyOf: (item: T) => string): Map<string, T[]> {
  const groups = new Map<string, T[]>();
  for (const item of items) {
    const key = keyOf(item);
    if (!groups.get(key)?.push(item)) groups.set(key, [item]);
  }
  return groups;
}

function addKeys(alert: PrometheusAlert): KeyedAlert {
  const { alertname, node, disk, feed, pair } = alert.labels;
  const join = (...parts: string[]): string => parts.filter(Boolean).join(":");
  return { ...alert, page: join("measured", alertname, node, disk), key: join(feed, pair) };
}

function toCondition({ key, labels, annotations = {} }: KeyedAlert): AlertCondition {
  const worseAt = annotations.worse_at?.split(" ").map(Number) ?? [];
  const { alertname, severity, feed, pair: _, ...facts } = labels;
  const direction = worseAt[0] > worseAt[worseAt.length - 1] ? -1 : 1;
  return {
    key,
    severity: severity === "critical" ? "critical" : "warning",
    level: worseAt.filter((step) => direction * (Number(annotations.value) - step) >= 0).length,
    levelKind: "step",
    summary: `${annotations.summary ?? alertname}. ${annotations.help ?? ""}`.trim(),
    facts: { alert: alertname, ...facts },
    delayMs: feed ? GROUP_WAIT_MS : 0,
  };
}

/** Lists feeds, grouped by their trading pairs: "ticker, trades of BTC-USDT, ETH-USDT; funding of BTC-USDT". */
function nameFeeds(conditions: readonly AlertCondition[]): string {
  const series = conditions.map(({ key = "" }) => key.split(":"));
  const byFeed = groupBy(series, ([feed]) => feed);
  const namePairs = (feed: string): string =>
    byFeed
      .get(feed)!
      .map(([, pair]) => pair)
      .sort()
      .join(", ");
  const feedsByPairs = groupBy([...byFeed.keys()].sort(), namePairs);
  return [...feedsByPairs].map(([pairs, feeds]) => `${feeds.join(", ")} of ${pairs}`).join("; ");
}
