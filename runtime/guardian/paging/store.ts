/**
 * Turns alert conditions into notifications (fired, escalated, reminder, resolved). All of the guardian's alerts go
 * through this module. Its times are on the steady clock.
 */
import type { PageStateChange } from "../../shared/alert-formats";
import { formatDuration } from "../../shared/format";
import type { ClockAndLogger } from "../clock-and-logger";
import { OUTAGE_PAGE_ID, type AlertCondition, type AlertMessage, type OpenPage, type PageOptions } from "./conditions";
import { Inhibitor, mayInhibit, type PlannedDisruption } from "./inhibition";
import { Page, type StoredPage, type TrackedAlertCondition } from "./page";
import { Recurrences, type Recurrence } from "./recurrences";
import { SilenceTracker, type StoredSilenceRecord } from "./silence-tracker";

const WARNING_REPEAT_MS = 86_400_000;
/** Longest delay of a reminder, as a fraction of the repeat interval, so that it can be combined with another. */
const REMINDER_WAIT_FRACTION = 1 / 12;
/** Time after startup in which no reminders are sent, so that the guardian can first resolve outdated stored alerts. */
const FIRST_CHECKS_MS = 20_000;
/** How long a recovered condition stays in the list of open alerts, so that a crash loop never looks healthy. */
const LISTED_AFTER_RECOVERY_MS = 10_000;

export interface MessageSink {
  send(message: AlertMessage, update?: PageStateChange): void;
  /** Returns whether a notification about this open alert awaits delivery. */
  isQueued(id: string): boolean;
}

export interface StoredPageStore {
  readonly pages: readonly StoredPage[];
  readonly recurrences?: readonly (readonly [string, Recurrence])[];
  readonly silences?: readonly StoredSilenceRecord[];
}

export class PageStore {
  private readonly pages = new Map<string, Page>();
  /** IDs of the pages that may inhibit others, so that a report never reads every page. */
  private readonly causes = new Set<string>();
  private readonly inhibitor = new Inhibitor();
  private readonly recurrences = new Recurrences();
  private planned: readonly PlannedDisruption[] = [];
  private readonly now: () => number;
  private readonly startedAt: number;
  readonly silences: SilenceTracker;

  /** @param repeatIntervalMs Time between the reminders of a critical page. */
  constructor(
    private readonly repeatIntervalMs: number,
    private readonly sink: MessageSink,
    runtime: ClockAndLogger,
  ) {
    [this.now, this.startedAt] = [runtime.steadyNow, runtime.steadyNow()];
    this.silences = new SilenceTracker(this.recurrences, runtime);
  }

  /** Records a monitor's result: the complete list of conditions that currently hold for the alert `id`. */
  report(id: string, conditions: readonly AlertCondition[], options: PageOptions): void {
    const now = this.now();
    if (!this.pages.has(id) && conditions.length > 0)
      this.add({ id, ...createBlankRecord(options.kind, now), deliveredAt: 0, conditions: [] });
    const page = this.pages.get(id);
    if (!page) return;
    page.options = options;
    page.observe(conditions, now);
    this.resolveIfRecovered(page, now);
    if (mayInhibit(id)) this.inhibit(now);
    for (const it of page.conditions) if (this.isDue(it, now)) this.confirm(page, it, now);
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

  /** Sends an update about an open alert that does not flap, without adding or resolving a condition. */
  comment(id: string, message: Omit<AlertMessage, "kind">): void {
    const [page, now] = [this.pages.get(id), this.now()];
    this.inhibit(now);
    if (!page || page.conditions.some((it) => page.isFlapping(it))) return;
    if (this.listAudible(page, now).some(({ isSent }) => isSent))
      this.send(page, "update", { kind: page.record.kind, ...message });
  }

  setPlannedStates(states: readonly PlannedDisruption[]): void {
    this.planned = states;
    this.inhibit(this.now());
  }

  /**
   * Sends the notifications that time alone causes: for the conditions whose silence or suppression has ended, for those
   * that have stopped flapping, and the reminders. Must be called every few seconds.
   */
  remind(): void {
    const now = this.now();
    this.inhibit(now);
    this.silences.review();
    for (const page of this.pages.values()) {
      if (page.conditions.some((it) => page.hasStoppedFlapping(it, now))) this.resolveIfRecovered(page, now);
      for (const it of page.conditions) if (this.recurrences.claimLastingAlert(it.id, now)) it.isSent = false;
      this.announceIfNeeded(page, now);
    }
    this.recurrences.forgetStable(now);
    if (now - this.startedAt >= FIRST_CHECKS_MS) this.sendDueReminders(now);
  }

  /** Sends a reminder of an open alert, whether or not one is due. */
  repeat(id: string): void {
    const [page, message] = [this.pages.get(id), this.describe(id)];
    if (!page || !message) return;
    const age = formatDuration(this.now() - page.record.since);
    this.send(page, "reminder", { ...message, summary: `Still open after ${age} (${id}): ${message.summary}` });
  }

  /** Returns an alert's current message, unless each of its conditions is recovered, inhibited or silenced. */
  describe(id: string): AlertMessage | undefined {
    const [page, now] = [this.pages.get(id), this.now()];
    const audible = page ? this.listAudible(page, now) : [];
    return audible.length > 0 ? page?.describe(audible, now) : undefined;
  }

  /** Returns whether a silence covers one of an alert's conditions, and no other condition can be heard. */
  isSilenced(id: string): boolean {
    const page = this.pages.get(id);
    if (!page?.conditions.some((it) => this.isCovered(it))) return false;
    return this.listAudible(page, this.now()).length === 0;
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

  /** Returns the keys of an alert's firing conditions, without the flapping ones that are absent now. */
  listOpenKeys(id: string): string[] {
    const page = this.pages.get(id);
    const isOpen = (it: TrackedAlertCondition): unknown => it.rank && !(it.isRecovered && page?.isFlapping(it));
    return page?.conditions.filter(isOpen).map(({ key }) => key) ?? [];
  }

  /** Returns whether an alert has a pending condition: one that holds and is not suppressed, but has not fired yet. */
  hasPending(id: string): boolean {
    const now = this.now();
    this.inhibit(now);
    return this.pages.get(id)?.conditions.some((it) => !it.rank && it.isCurrent && !this.isHidden(it, now)) ?? false;
  }

  /** Returns whether a silence names this condition. */
  hasSilence(id: string): boolean {
    return this.silences.find(id) !== undefined;
  }

  /** Lists the open alerts, including the silenced and the flapping ones. */
  list(): OpenPage[] {
    const now = this.now();
    return [...this.pages.values()].flatMap((page) => {
      const open = page.conditions.filter(
        (it) => it.rank && (!it.isRecovered || page.isFlapping(it) || now - it.seenAt < LISTED_AFTER_RECOVERY_MS),
      );
      if (page.id !== OUTAGE_PAGE_ID) return open.length > 0 ? [this.toOpenPage(page, open, now)] : [];
      return open.map((it) => ({
        ...this.toOpenPage(page, [it], now),
        id: it.id,
        ...(it.report && { summary: page.describeFlapping([it], now) + it.report.summary }),
      }));
    });
  }

  toStored(): Required<StoredPageStore> {
    return {
      pages: [...this.pages.values()].map((page) => page.toStored()).filter(({ summary }) => summary !== ""),
      recurrences: this.recurrences.toStored(),
      silences: this.silences.toStored(),
    };
  }

  /** Restores what the previous guardian stored, except the alerts that this guardian has already sent itself. */
  restore({ pages, recurrences = [], silences = [] }: StoredPageStore): void {
    this.recurrences.restore(recurrences, this.now());
    for (const page of pages) if (!this.pages.get(page.id)?.record.revision) this.add(page);
    const conditions = new Set([...this.pages.values()].flatMap((page) => page.conditions.map(({ id }) => id)));
    for (const [id] of recurrences) if (!conditions.has(id)) this.recurrences.end(id, this.now());
    this.silences.restore(silences);
    this.inhibit(this.now());
  }

  private add(page: StoredPage): void {
    this.pages.set(page.id, new Page(page, this.recurrences, this.now()));
    if (mayInhibit(page.id)) this.causes.add(page.id);
  }

  private resolveIfRecovered(page: Page, now: number): void {
    const resolution = page.removeRecovered(now);
    if (resolution) {
      const { kind, facts, revision } = page.record;
      if (revision > 0) this.send(page, "resolved", { kind, severity: "info", summary: "", facts, ...resolution });
      [page.record, page.deliveredAt] = [createBlankRecord(page.options.kind, now), 0];
    }
    if (page.conditions.length > 0 || page.record.revision > 0) return;
    this.pages.delete(page.id);
    this.causes.delete(page.id);
  }

  private isDue({ id, report, isCurrent, pendingSince }: TrackedAlertCondition, now: number): boolean {
    if (!report || !isCurrent || pendingSince === undefined) return false;
    const clearMs = this.inhibitor.measureClearTime(id, now);
    // Count a condition's age only from this guardian's start, because it may have been inhibited before.
    const ageMs = Math.min(report.ageMs ?? now - pendingSince, now - this.startedAt);
    return clearMs > 0 && Math.min(ageMs, clearMs) >= (report.delayMs ?? 0);
  }

  private confirm(page: Page, condition: TrackedAlertCondition, now: number): void {
    const wasCovered = this.isCovered(condition);
    const hasReturned = page.options.hasCommonCause && !condition.rank && this.recurrences.find(condition.id);
    const related = hasReturned ? page.conditions.filter((it) => it.isCurrent && !this.isHidden(it, now)) : [];
    page.confirm(
      condition,
      now,
      related.flatMap(({ id }) => (id === condition.id ? [] : [id])),
    );
    // Outgrowing a silence notifies, however small the step.
    if (wasCovered && !this.isCovered(condition)) condition.isSent = false;
  }

  private announceIfNeeded(page: Page, now: number): void {
    if (this.listAudible(page, now).every(({ isSent }) => isSent) || !page.mayAnnounce(now)) return;
    for (const it of page.options.hasCommonCause ? page.conditions : [])
      if (it.isCurrent && !this.isHidden(it, now)) this.confirm(page, it, now);
    const message = page.announce(this.listAudible(page, now), now);
    this.send(page, page.record.revision === 1 ? "new" : "worse", message);
  }

  /** Sends the due reminders together, so that the outbox combines them. Waits if another one is due soon. */
  private sendDueReminders(now: number): void {
    const schedule = [...this.pages.values()].flatMap((page) => {
      const audible = this.listAudible(page, now);
      if (!audible.some(({ isSent }) => isSent) || this.sink.isQueued(page.id)) return [];
      const isCritical = audible.some(({ rank }) => rank?.severity === "critical");
      const intervalMs = Math.max(this.repeatIntervalMs, isCritical ? 0 : WARNING_REPEAT_MS);
      return [{ id: page.id, dueAt: page.deliveredAt + intervalMs }];
    });
    const latest = Math.min(...schedule.map(({ dueAt }) => dueAt)) + this.repeatIntervalMs * REMINDER_WAIT_FRACTION;
    if (schedule.some(({ dueAt }) => dueAt > now && dueAt <= latest)) return;
    for (const { id, dueAt } of schedule) if (dueAt <= now) this.repeat(id);
  }

  private send({ id, record }: Page, change: PageStateChange["change"], message: AlertMessage): void {
    this.sink.send(message, { change, pages: [{ id, revision: record.revision }] });
  }

  private toOpenPage(page: Page, conditions: readonly TrackedAlertCondition[], now: number): OpenPage {
    const { severity, summary } = page.describe(conditions, now);
    const [silencedUntil] = conditions.map(({ id, rank }) => this.silences.find(id, rank)?.until ?? "").sort();
    const ranks = Object.fromEntries(conditions.flatMap(({ id, rank }) => (rank ? [[id, rank]] : [])));
    return { id: page.id, severity, summary, conditions: ranks, ...(silencedUntil && { silencedUntil }) };
  }

  /** Returns the open conditions that are neither recovered, inhibited nor silenced. */
  private listAudible(page: Page, now: number): TrackedAlertCondition[] {
    return page.conditions.filter((it) => it.rank && !it.isRecovered && !this.isHidden(it, now) && !this.isCovered(it));
  }

  private isCovered({ id, rank }: TrackedAlertCondition): boolean {
    return rank !== undefined && this.silences.find(id, rank) !== undefined;
  }

  private isHidden({ id }: TrackedAlertCondition, now: number): boolean {
    return this.inhibitor.measureClearTime(id, now) <= 0;
  }

  private inhibit(now: number): void {
    const present = [...this.causes].flatMap((cause) => {
      const page = this.pages.get(cause)!;
      return page.conditions
        .filter(({ isCurrent, rank, isRecovered }) => isCurrent || (rank && !isRecovered))
        .map((it) => ({ id: it.id, isOpen: it.rank !== undefined, isFlapping: page.isFlapping(it) }));
    });
    this.inhibitor.update([...this.planned.map((id) => ({ id, isOpen: true })), ...present], now);
  }
}

function createBlankRecord(kind: string, since: number): Page["record"] {
  return { kind, severity: "warning", summary: "", since, revision: 0, history: [] };
}
