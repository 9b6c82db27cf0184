/** One page (an alert that stays open): its conditions, and whether each has been confirmed and sent. */
import {
  isAtMostAsSevere,
  type AlertCondition,
  type AlertMessage,
  type PageOptions,
  type AlertMessageWithHistory,
  type AlertSeverityAndMagnitude,
} from "./conditions";

/**
 * Maximum number of conditions that an alert keeps after monitors stop reporting them. Limits the size of an alert
 * whose causes keep changing.
 */
const MAX_CONDITIONS = 500;
const MAX_HISTORY = 20;
/** How long a pending condition is kept after its last report, if there is no evidence of recovery. */
const FORGET_UNCONFIRMED_AFTER_MS = 3_600_000;
/** Time for a restarted guardian to detect its stored alert conditions again. */
const REDISCOVERY_MS = 180_000;

export interface TrackedAlertCondition {
  readonly key: string;
  /**
   * The worst severity and level that the condition has sustained for its `delayMs`. Set once the condition has fired.
   */
  rank?: AlertSeverityAndMagnitude;
  /** Whether a message for the current `rank` has been queued. */
  isSent?: boolean;
  isRecovered?: boolean;
  seenAt: number;
  /** When the alert condition was first reported, or first reported as more severe than its confirmed `rank`. */
  pendingSince?: number;
  /** The condition as a monitor last reported it to this guardian. */
  report?: AlertCondition;
  /** Whether the condition was in the monitor's last report for this alert. */
  isCurrent?: boolean;
}

export interface StoredPage extends AlertMessageWithHistory {
  readonly id: string;
  /** When the destination last accepted a notification about this alert. */
  readonly deliveredAt: number;
  /** The alert's firing conditions. If absent (unknown), the conditions reported next count as already sent. */
  readonly conditions?: readonly Omit<TrackedAlertCondition, "seenAt">[];
}

const rankOf = ({ severity, level = 0 }: AlertCondition): AlertSeverityAndMagnitude => ({ severity, level });

export class Page {
  readonly id: string;
  record: AlertMessageWithHistory;
  deliveredAt: number;
  queuedAt = -Infinity;
  options: PageOptions;
  conditions: TrackedAlertCondition[];
  private hasUnknownConditions: boolean;

  constructor({ id, deliveredAt, conditions, ...record }: StoredPage, now: number) {
    [this.id, this.record, this.deliveredAt, this.options] = [id, record, deliveredAt, { kind: record.kind }];
    this.hasUnknownConditions = !conditions;
    const rank: AlertSeverityAndMagnitude = {
      severity: record.severity === "warning" ? "warning" : "critical",
      level: 0,
    };
    this.conditions = (conditions ?? [{ key: "", rank, isSent: true }]).map((it) => ({ ...it, seenAt: now }));
  }

  /** Records the reported conditions. */
  observe(reports: readonly AlertCondition[], now: number): void {
    const adopts = this.hasUnknownConditions && reports.length > 0 && now - this.conditions[0]?.seenAt < REDISCOVERY_MS;
    if (adopts) this.conditions = [];
    this.hasUnknownConditions &&= reports.length === 0;
    for (const it of this.conditions) it.isCurrent = false;
    for (const report of reports) {
      const { key = "" } = report;
      let tracked = this.conditions.find((it) => it.key === key);
      if (!tracked) this.conditions.push((tracked = { key, seenAt: now }));
      if (adopts) Object.assign(tracked, { rank: rankOf(report), isSent: true });
      const pendingSince = isAtMostAsSevere(rankOf(report), tracked.rank) ? undefined : (tracked.pendingSince ?? now);
      Object.assign(tracked, { report, pendingSince, seenAt: now, isCurrent: true, isRecovered: undefined });
    }
    const excess = this.conditions.filter(({ isCurrent }) => !isCurrent).slice(0, -MAX_CONDITIONS);
    this.conditions = this.conditions.filter((it) => !excess.includes(it));
  }

  /** Fires a pending alert condition, or escalates a firing one, so that a notification is sent. */
  confirm(tracked: TrackedAlertCondition, now: number): void {
    const { report, rank, pendingSince } = tracked;
    if (!report || pendingSince === undefined) return;
    if (!this.conditions.some((it) => it.rank) && this.record.revision === 0)
      this.record = { ...this.record, since: Math.min(pendingSince, now), ...this.describe([tracked]) };
    const severity = rank?.severity === "critical" ? "critical" : report.severity;
    const level = Math.max(report.level ?? 0, rank?.level ?? 0);
    Object.assign(tracked, { rank: { severity, level }, isSent: false, pendingSince: undefined });
  }

  /** Removes the alert conditions that have recovered. Returns the resolution message if the whole alert resolves. */
  removeRecovered(now: number): Partial<AlertMessage> | undefined {
    const { describeRecovery, resolveAfterMs = 0, hasCommonCause } = this.options;
    let recovery = this.conditions.length === 0 ? describeRecovery?.("", this.record) : undefined;
    this.conditions = this.conditions.filter((it) => {
      if (it.isCurrent) return true;
      const [evidence, absentMs] = [describeRecovery?.(it.key, this.record), Math.abs(now - it.seenAt)];
      // Restart the `resolveAfterMs` timer while there is no evidence of recovery.
      if (!evidence && it.rank && !it.isRecovered) it.seenAt = now;
      if (!evidence) return it.rank !== undefined || absentMs < FORGET_UNCONFIRMED_AFTER_MS;
      [it.isRecovered, recovery] = [true, evidence];
      return absentMs < resolveAfterMs;
    });
    if (this.conditions.some(({ rank }) => rank || hasCommonCause)) return undefined;
    return typeof recovery === "string" ? { summary: recovery } : recovery;
  }

  /** Builds the message for `conditions`. If none of them is currently reported, reuses the alert's last message. */
  describe(conditions: readonly TrackedAlertCondition[]): AlertMessage {
    const isCritical = conditions.some(({ rank, report }) => (rank ?? report)?.severity === "critical");
    const severity = isCritical ? "critical" : "warning";
    const reports = conditions.flatMap(({ report, isCurrent }) => (report && isCurrent ? [report] : []));
    const { kind, summary, facts } = this.record;
    if (reports.length === 0) return { kind, severity, summary, facts };
    const joined = { summary: reports.map((it) => it.summary).join("; "), facts: reports[0].facts };
    return { kind: this.options.kind, severity, ...joined, ...this.options.format?.(reports, this.record) };
  }

  /** Builds the notification for `conditions`, with newly fired or escalated ones first, and marks them all as sent. */
  announce(conditions: readonly TrackedAlertCondition[], now: number): AlertMessage {
    const message = this.describe(conditions.toSorted((a, b) => Number(Boolean(a.isSent)) - Number(Boolean(b.isSent))));
    const { since, revision, history } = this.record;
    const keys = [...new Set([...history, ...conditions.map(({ key }) => key)])].slice(-MAX_HISTORY);
    this.record = { ...message, since, revision: revision + 1, history: keys };
    for (const it of conditions) it.isSent = true;
    this.queuedAt = now;
    return message;
  }

  toStored(): StoredPage {
    const open = this.conditions.filter(({ rank }) => rank);
    const conditions = open.map(({ key, rank, isSent, isRecovered }) => ({ key, rank, isSent, isRecovered }));
    const { id, record, deliveredAt } = this;
    return { id, ...record, deliveredAt, ...(!this.hasUnknownConditions && { conditions }) };
  }
}
