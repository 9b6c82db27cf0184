/** One page (an alert that stays open): its conditions, and whether each has been confirmed and sent. */
import { formatDuration } from "../../shared/format";
import {
  formatConditionId,
  isAtMostAsSevere,
  type AlertCondition,
  type AlertMessage,
  type PageOptions,
  type AlertMessageWithHistory,
  type AlertSeverityAndMagnitude,
} from "./conditions";
import { hasReachedNextStep, NotificationPacer, type Escalation } from "./escalation";
import { STABLE_AFTER_MS, type Recurrences } from "./recurrences";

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
const STABLE_AFTER = formatDuration(STABLE_AFTER_MS);

export interface StoredAlertCondition {
  readonly key: string;
  /**
   * The worst severity and level that the condition has sustained for its `delayMs`. Set once the condition has fired.
   */
  rank?: AlertSeverityAndMagnitude;
  /** False while the condition is owed a message. */
  isSent?: boolean;
  isRecovered?: boolean;
  escalation?: Escalation;
}

export interface TrackedAlertCondition extends StoredAlertCondition {
  /** The page's ID and the condition's key, as silences and inhibition rules name it. */
  readonly id: string;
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
  readonly conditions?: readonly StoredAlertCondition[];
}

const rankOf = ({ severity, level = 0 }: AlertCondition): AlertSeverityAndMagnitude => ({ severity, level });

export class Page {
  readonly id: string;
  record: AlertMessageWithHistory;
  deliveredAt: number;
  options: PageOptions;
  conditions: TrackedAlertCondition[];
  private hasUnknownConditions: boolean;
  private readonly pacer = new NotificationPacer();

  constructor(
    { id, deliveredAt, conditions, ...record }: StoredPage,
    private readonly recurrences: Recurrences,
    now: number,
  ) {
    // Stored times are from another guardian's clock, which may have been ahead.
    this.record = { ...record, since: Math.min(record.since, now) };
    [this.id, this.deliveredAt, this.options] = [id, Math.min(deliveredAt, now), { kind: record.kind }];
    this.hasUnknownConditions = !conditions;
    const rank = { severity: record.severity === "warning" ? "warning" : "critical", level: 0 } as const;
    const stored: readonly StoredAlertCondition[] = conditions ?? [{ key: "", rank, isSent: true }];
    this.conditions = stored.map((it) => ({ ...it, id: formatConditionId(id, it.key), seenAt: now }));
    for (const it of this.conditions) if (!it.isRecovered) recurrences.resume(it.id, now);
  }

  /** Records the reported conditions. */
  observe(reports: readonly AlertCondition[], now: number): void {
    const adopts = this.hasUnknownConditions && reports.length > 0 && now - this.conditions[0]?.seenAt < REDISCOVERY_MS;
    if (adopts) this.drop(this.conditions);
    this.hasUnknownConditions &&= reports.length === 0;
    for (const it of this.conditions) it.isCurrent = false;
    const byKey = new Map(this.conditions.map((it) => [it.key, it]));
    for (const report of reports) {
      const { key = "" } = report;
      const tracked = byKey.get(key) ?? { key, id: formatConditionId(this.id, key), seenAt: now };
      byKey.set(key, tracked);
      if (adopts) Object.assign(tracked, { rank: rankOf(report), isSent: true });
      if (tracked.rank) this.recurrences.resume(tracked.id, now);
      const pendingSince = isAtMostAsSevere(rankOf(report), tracked.rank) ? undefined : (tracked.pendingSince ?? now);
      Object.assign(tracked, { report, pendingSince, seenAt: now, isCurrent: true, isRecovered: undefined });
    }
    this.conditions = [...byKey.values()];
    this.drop(this.conditions.filter(({ isCurrent }) => !isCurrent).slice(0, -MAX_CONDITIONS));
  }

  /**
   * Fires a pending alert condition, or escalates a firing one. Marks it as unsent if that deserves a message.
   * @param related IDs of the conditions that fire with it
   */
  confirm(tracked: TrackedAlertCondition, now: number, related: readonly string[]): void {
    const { id, report, rank, pendingSince, escalation } = tracked;
    if (!report || pendingSince === undefined) return;
    if (!this.conditions.some((it) => it.rank) && this.record.revision === 0)
      this.record = { ...this.record, since: pendingSince, ...this.format([tracked]) };
    const severity = rank?.severity === "critical" ? "critical" : report.severity;
    const level = Math.max(report.level ?? 0, rank?.level ?? 0);
    const hasRecurred = report.levelKind === "time" && level !== rank?.level;
    const isRoutine =
      rank?.severity === severity &&
      (hasRecurred ? this.recurrences.isFlapping(id) : !hasReachedNextStep(report, rank.level, escalation));
    Object.assign(tracked, { rank: { severity, level }, pendingSince: undefined });
    if (isRoutine) return;
    tracked.isSent = false;
    if (!rank || hasRecurred) this.recurrences.begin(id, now, related);
    else tracked.escalation = { count: (escalation?.count ?? 0) + 1, level };
  }

  /** Removes the alert conditions that have recovered. Returns the resolution message if the whole alert resolves. */
  removeRecovered(now: number): Partial<AlertMessage> | undefined {
    const { describeRecovery, resolveAfterMs = 0, hasCommonCause } = this.options;
    let recovery = this.conditions.length === 0 ? describeRecovery?.("", this.record) : undefined;
    this.conditions = this.conditions.filter((it) => {
      if (it.isCurrent) return true;
      const [evidence, absentMs] = [describeRecovery?.(it.key, this.record), now - it.seenAt];
      if (this.hasStoppedFlapping(it, now)) {
        recovery = evidence ?? `Resolved: ${it.id} has been absent for ${STABLE_AFTER}.`;
        return false;
      }
      // Restart the `resolveAfterMs` timer while there is no evidence of recovery.
      if (!evidence && it.rank && !it.isRecovered) it.seenAt = now;
      if (!evidence) return it.rank !== undefined || absentMs < FORGET_UNCONFIRMED_AFTER_MS;
      [it.isRecovered, recovery] = [true, evidence];
      if (it.rank) this.recurrences.end(it.id, now);
      return absentMs < resolveAfterMs || this.isFlapping(it);
    });
    if (this.conditions.some(({ rank }) => rank || hasCommonCause)) return undefined;
    return typeof recovery === "string" ? { summary: recovery } : recovery;
  }

  isFlapping({ id, rank }: TrackedAlertCondition): boolean {
    return rank !== undefined && this.recurrences.isFlapping(id);
  }

  hasStoppedFlapping(condition: TrackedAlertCondition, now: number): boolean {
    return this.isFlapping(condition) && this.recurrences.isStable(condition.id, now);
  }

  /** Builds the message for `conditions`. If none of them is currently reported, reuses the alert's last message. */
  describe(conditions: readonly TrackedAlertCondition[], now: number): AlertMessage {
    const message = this.format(conditions);
    return { ...message, summary: this.describeFlapping(conditions, now) + message.summary };
  }

  /** Returns the sentences that open a message about `conditions`, or "" unless all of them flap. */
  describeFlapping(conditions: readonly TrackedAlertCondition[], now: number): string {
    if (!conditions.every((it) => this.isFlapping(it))) return "";
    if (conditions.some(({ id }) => this.recurrences.isLasting(id, now)))
      return "Flapping until recently, this fault now lasts. ";
    const state = conditions.every(({ isRecovered }) => isRecovered) ? "is absent now" : "comes and goes";
    return `Flapping: this fault ${state}, and stays one page until it has been absent for ${STABLE_AFTER}. `;
  }

  /** Returns whether enough time has passed since the last notification that the alert has fired or escalated. */
  mayAnnounce(now: number): boolean {
    const { minIntervalMs = 0, hasCommonCause } = this.options;
    // Conditions with a common cause are few, and a new one must not wait for the others' notifications.
    const waitMs = hasCommonCause ? 0 : this.pacer.measureRequiredWait(now);
    return this.pacer.measureQuietTime(now) >= Math.max(minIntervalMs, waitMs);
  }

  /** Builds the notification for `conditions`, with newly fired or escalated ones first, and marks them all as sent. */
  announce(conditions: readonly TrackedAlertCondition[], now: number): AlertMessage {
    const unsent = conditions.filter(({ isSent }) => !isSent);
    const message = this.format([...unsent, ...conditions.filter(({ isSent }) => isSent)]);
    const hasReturned = unsent.every(({ id }) => (this.recurrences.find(id)?.count ?? 0) > 1);
    const opening =
      this.describeFlapping(unsent, now) || (hasReturned ? "This fault is back, and may be flapping. " : "");
    const { since, revision, history } = this.record;
    const keys = [...new Set([...history, ...conditions.map(({ key }) => key)])].slice(-MAX_HISTORY);
    this.record = { ...message, since, revision: revision + 1, history: keys };
    for (const it of conditions) it.isSent = true;
    this.pacer.record(now);
    return { ...message, summary: opening + message.summary };
  }

  toStored(): StoredPage {
    const conditions = this.conditions.flatMap(({ key, rank, isSent, isRecovered, escalation }) =>
      rank ? [{ key, rank, isSent, isRecovered, escalation }] : [],
    );
    const { id, record, deliveredAt } = this;
    return { id, ...record, deliveredAt, ...(!this.hasUnknownConditions && { conditions }) };
  }

  private format(conditions: readonly TrackedAlertCondition[]): AlertMessage {
    const isCritical = conditions.some(({ rank, report }) => (rank ?? report)?.severity === "critical");
    const severity = isCritical ? "critical" : "warning";
    const reports = conditions.flatMap(({ report, isCurrent }) => (report && isCurrent ? [report] : []));
    const { kind, summary, facts } = this.record;
    if (reports.length === 0) return { kind, severity, summary, facts };
    const joined = { summary: reports.map((it) => it.summary).join("; "), facts: reports[0].facts };
    return { kind: this.options.kind, severity, ...joined, ...this.options.format?.(reports, this.record) };
  }

  /** Removes conditions that have not recovered. */
  private drop(conditions: readonly TrackedAlertCondition[]): void {
    const dropped = new Set(conditions);
    for (const { id } of dropped) this.recurrences.forget(id);
    this.conditions = this.conditions.filter((it) => !dropped.has(it));
  }
}
