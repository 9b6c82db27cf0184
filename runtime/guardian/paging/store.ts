/**
 * Turns alert conditions into notifications (fired, escalated, reminder, resolved). All of the guardian's alerts go
 * through this module.
 */
import type { PageStateChange } from "../../shared/alert-formats";
import { formatDuration } from "../../shared/format";
import type { ClockAndLogger } from "../clock-and-logger";
import {
  formatConditionId,
  isAtMostAsSevere,
  OUTAGE_PAGE_ID,
  type AlertCondition,
  type AlertMessage,
  type OpenPage,
  type PageOptions,
} from "./conditions";
import { Inhibitor, type PlannedDisruption } from "./inhibition";
import { Page, type StoredPage, type TrackedAlertCondition } from "./page";
import { isSilenceActive, type Silence } from "./silences";

const WARNING_REPEAT_MS = 86_400_000;
/** Longest delay of a reminder, as a fraction of the repeat interval, so that it can be combined with another. */
const REMINDER_WAIT_FRACTION = 1 / 12;
/** Time after startup in which no reminders are sent, so that the guardian can first resolve outdated stored alerts. */
const FIRST_CHECKS_MS = 20_000;
/**
 * Maximum total length of the alert summaries in one reminder, so that all of them fit within each destination's size
 * limit.
 */
const REMINDER_LENGTH = 1_400;
/** How long a recovered condition stays in the list of open alerts, so that a crash loop never looks healthy. */
const LISTED_AFTER_RECOVERY_MS = 10_000;

export interface MessageSink {
  send(message: AlertMessage, update?: PageStateChange): void;
  /** Returns whether a notification about this alert awaits delivery. */
  isQueued(id: string): boolean;
}

export class PageStore {
  private readonly pages = new Map<string, Page>();
  private readonly inhibitor = new Inhibitor();
  private planned: readonly PlannedDisruption[] = [];
  private readonly now: () => number;
  private readonly startedAt: number;
  silences: readonly Silence[] = [];

  /** @param repeatIntervalMs Time between the reminders of a critical page. */
  constructor(
    private readonly repeatIntervalMs: number,
    private readonly sink: MessageSink,
    { now }: ClockAndLogger,
  ) {
    [this.now, this.startedAt] = [now, now()];
  }

  /** Records a monitor's result: the complete list of conditions that currently hold for the alert `id`. */
  report(id: string, conditions: readonly AlertCondition[], options: PageOptions): void {
    const now = this.now();
    const blank = { kind: options.kind, severity: "warning", summary: "", since: now, revision: 0 } as const;
    if (!this.pages.has(id) && conditions.length > 0)
      this.pages.set(id, new Page({ id, ...blank, history: [], deliveredAt: 0, conditions: [] }, now));
    const page = this.pages.get(id);
    if (!page) return;
    page.options = options;
    page.observe(conditions, now);
    const resolution = page.removeRecovered(now);
    if (resolution) {
      const { kind, facts, revision } = page.record;
      if (revision > 0) this.send([page], "resolved", { kind, severity: "info", summary: "", facts, ...resolution });
      [page.record, page.deliveredAt] = [{ ...blank, history: [] }, 0];
    }
    if (page.conditions.length === 0 && page.record.revision === 0) this.pages.delete(id);
    this.inhibit(now);
    for (const it of page.conditions) if (this.isDue(page, it, now)) page.confirm(it, now);
    this.announceIfNeeded(page, now);
  }

  /** Reports one condition of the alert `id`, without resolving its other conditions. */
  raise(id: string, kind: string, condition: AlertCondition): void {
    this.report(id, [condition], { kind });
  }

  /** Reports evidence that all conditions of an alert have ended. */
  resolve(id: string, resolution: string | Partial<AlertMessage>, resolveAfterMs: number = 0): void {
    const kind = this.pages.get(id)?.record.kind ?? "";
    this.report(id, [], { kind, describeRecovery: () => resolution, resolveAfterMs });
  }

  /** Sends a one-time notification of an event. It opens no alert, so it needs no resolution. */
  notify(message: AlertMessage, update?: PageStateChange): void {
    this.sink.send(message, update);
  }

  /** Sends an update about an open alert, without adding or resolving a condition. */
  comment(id: string, message: Omit<AlertMessage, "kind">): void {
    const [page, now] = [this.pages.get(id), this.now()];
    this.inhibit(now);
    if (page && this.listAudible(page, now).some(({ isSent }) => isSent))
      this.send([page], "update", { kind: page.record.kind, ...message });
  }

  setPlannedStates(states: readonly PlannedDisruption[]): void {
    this.planned = states;
    this.inhibit(this.now());
  }

  /**
   * Sends notifications for the alert conditions whose silence or suppression has ended, and combines all due reminders
   * into one message.
   */
  remind(): void {
    const now = this.now();
    this.inhibit(now);
    for (const page of this.pages.values()) this.announceIfNeeded(page, now);
    if (Math.abs(now - this.startedAt) < FIRST_CHECKS_MS) return;
    const schedule = [...this.pages.values()].flatMap((page) => {
      const audible = this.listAudible(page, now);
      if (!audible.some(({ isSent }) => isSent) || this.sink.isQueued(page.id)) return [];
      const message = page.describe(audible);
      const intervalMs = Math.max(this.repeatIntervalMs, message.severity === "critical" ? 0 : WARNING_REPEAT_MS);
      page.deliveredAt = Math.min(page.deliveredAt, now);
      return [{ page, message, dueAt: page.deliveredAt + intervalMs }];
    });
    const latest = Math.min(...schedule.map(({ dueAt }) => dueAt)) + this.repeatIntervalMs * REMINDER_WAIT_FRACTION;
    const due = schedule.filter(({ dueAt }) => dueAt <= now);
    if (due.length === 0 || schedule.some(({ dueAt }) => dueAt > now && dueAt <= latest)) return;
    const lines = due.map(({ page: { id, record }, message: { summary } }) => {
      const [age, room] = [formatDuration(Math.abs(now - record.since) / 1_000), REMINDER_LENGTH / due.length];
      return `Still open after ${age} (${id}): ${summary.length > room ? `${summary.slice(0, room)}…` : summary}`;
    });
    const severity = due.some(({ message }) => message.severity === "critical") ? "critical" : "warning";
    const { kind, facts } = due.length === 1 ? due[0].message : { kind: "reminder", facts: {} };
    const pages = due.map(({ page }) => page);
    this.send(pages, "reminder", { kind, severity, summary: lines.join("\n"), facts });
  }

  /** Records that a notification was delivered, which restarts the reminder interval of the alerts that it covers. */
  recordDelivery({ change, pages }: Partial<PageStateChange>): void {
    if (change === "resolved" || change === "update") return;
    for (const page of pages?.flatMap(({ id }) => this.pages.get(id) ?? []) ?? []) page.deliveredAt = this.now();
  }

  /** Returns the IDs of the pending and firing alerts that start with `prefix`. */
  listIds(prefix: string): string[] {
    return [...this.pages.keys()].filter((id) => id.startsWith(prefix));
  }

  /** Returns the keys of an alert's firing conditions. */
  listOpenKeys(id: string): string[] {
    return this.pages.get(id)?.conditions.flatMap(({ key, rank }) => (rank ? [key] : [])) ?? [];
  }

  /** Returns whether an alert has a pending condition: one that holds and is not suppressed, but has not fired yet. */
  hasPending(id: string): boolean {
    const now = this.now();
    this.inhibit(now);
    const conditions = this.pages.get(id)?.conditions ?? [];
    return conditions.some(({ key, rank, isCurrent }) => !rank && isCurrent && !this.isHidden(id, key, now));
  }

  /** Returns whether a silence names this condition. */
  hasSilence(id: string): boolean {
    return this.silences.some((silence) => isSilenceActive(silence, this.now()) && id in silence.conditions);
  }

  /** Lists the open alerts, including the silenced ones. */
  list(): OpenPage[] {
    const now = this.now();
    return [...this.pages.values()].flatMap((page) => {
      const open = page.conditions.filter(
        ({ rank, isRecovered, seenAt }) => rank && (!isRecovered || Math.abs(now - seenAt) < LISTED_AFTER_RECOVERY_MS),
      );
      const identify = ({ key }: TrackedAlertCondition): string => formatConditionId(page.id, key);
      return (page.id === OUTAGE_PAGE_ID ? open.map((it) => [it]) : open.length > 0 ? [open] : []).map((conditions) => {
        const { severity, summary } = page.describe(conditions);
        const ends = conditions.map((it) => this.findSilence(page, it, now)?.until ?? "").sort();
        return {
          ...(page.id === OUTAGE_PAGE_ID
            ? { id: identify(conditions[0]), severity, summary: conditions[0].report?.summary ?? summary }
            : { id: page.id, severity, summary }),
          conditions: Object.fromEntries(conditions.flatMap((it) => (it.rank ? [[identify(it), it.rank]] : []))),
          ...(ends[0] && { silencedUntil: ends[0] }),
        };
      });
    });
  }

  toStored(): StoredPage[] {
    return [...this.pages.values()].map((page) => page.toStored()).filter(({ summary }) => summary !== "");
  }

  /**
   * Restores the open alerts that the previous guardian stored, except those that this guardian has already sent
   * itself.
   */
  restore(pages: readonly StoredPage[]): void {
    for (const page of pages)
      if (!this.pages.get(page.id)?.record.revision) this.pages.set(page.id, new Page(page, this.now()));
  }

  private isDue({ id }: Page, { key, report, isCurrent, pendingSince }: TrackedAlertCondition, now: number): boolean {
    if (!report || !isCurrent || pendingSince === undefined) return false;
    const clearMs = this.inhibitor.measureClearTime(formatConditionId(id, key), now);
    // Count a condition's age only from this guardian's start, because it may have been inhibited before.
    const ageMs = Math.min(report.ageMs ?? Math.abs(now - pendingSince), Math.abs(now - this.startedAt));
    return clearMs > 0 && Math.min(ageMs, clearMs) >= (report.delayMs ?? 0);
  }

  private announceIfNeeded(page: Page, now: number): void {
    const { minIntervalMs = 0, hasCommonCause } = page.options;
    if (this.listAudible(page, now).every(({ isSent }) => isSent)) return;
    if (Math.abs(now - page.queuedAt) < minIntervalMs) return;
    for (const it of hasCommonCause ? page.conditions : [])
      if (it.isCurrent && !this.isHidden(page.id, it.key, now)) page.confirm(it, now);
    const message = page.announce(this.listAudible(page, now), now);
    this.send([page], page.record.revision === 1 ? "new" : "worse", message);
  }

  private send(pages: readonly Page[], change: PageStateChange["change"], message: AlertMessage): void {
    this.sink.send(message, { change, pages: pages.map(({ id, record }) => ({ id, revision: record.revision })) });
  }

  /** Returns the open conditions that are neither recovered, inhibited nor silenced. */
  private listAudible(page: Page, now: number): TrackedAlertCondition[] {
    return page.conditions.filter(
      (it) => it.rank && !it.isRecovered && !this.isHidden(page.id, it.key, now) && !this.findSilence(page, it, now),
    );
  }

  private findSilence({ id }: Page, { key, rank }: TrackedAlertCondition, now: number): Silence | undefined {
    return this.silences.find(
      (silence) =>
        rank && isSilenceActive(silence, now) && isAtMostAsSevere(rank, silence.conditions[formatConditionId(id, key)]),
    );
  }

  private isHidden(id: string, key: string, now: number): boolean {
    return this.inhibitor.measureClearTime(formatConditionId(id, key), now) <= 0;
  }

  private inhibit(now: number): void {
    const present = [...this.pages.values()].flatMap(({ id, conditions }) =>
      conditions
        .filter(({ isCurrent, rank, isRecovered }) => isCurrent || (rank && !isRecovered))
        .map(({ key, rank }) => ({ id: formatConditionId(id, key), isOpen: rank !== undefined })),
    );
    this.inhibitor.update([...this.planned.map((id) => ({ id, isOpen: true })), ...present], now);
  }
}
