/**
 * Decides which of the operator's silences still apply. Only the operator writes a silence, so the guardian keeps its
 * own record of each: when it ends, and which of its conditions have recovered.
 */
import type { ClockAndLogger } from "../clock-and-logger";
import { isAtMostAsSevere, OUTAGE_PAGE_ID, type AlertSeverityAndMagnitude } from "./conditions";
import type { Recurrences } from "./recurrences";
import { LONGEST_SILENCE_MS, type Silence } from "./silences";

/** How long a condition that does not flap must be absent before its silence ends. */
const RECOVERED_AFTER_MS = 900_000;
/** Time in which the guardian reads a new silence. A condition that has ended since then was open when it was set. */
const READ_WITHIN_MS = 15_000;
/** Smallest step of the wall clock that changes the stored end of a silence. */
const CLOCK_STEP_MS = 5_000;
/** Prefixes of the IDs that can be silenced before they page. */
const PLANNABLE = [`${OUTAGE_PAGE_ID}:`, "measured:NodeAway:"];

export interface StoredSilenceRecord {
  /** The silence's ID and expiry, which together identify it. */
  readonly name: string;
  /** Whether the silence was set before its fault began. A recovery then does not end it. */
  readonly isInAdvance: boolean;
  /** When the silence ends, on the wall clock. */
  endsAt: number;
  /** The occurrence of each condition in which the silence was set, by condition ID. */
  readonly counts: Readonly<Record<string, number>>;
  /** IDs of the conditions that it no longer covers. */
  readonly ended: string[];
}

interface SilenceRecord extends StoredSilenceRecord {
  /** When the silence ends, on the steady clock, so that a step back of the wall clock does not lengthen it. */
  readonly deadline: number;
}

const nameOf = ({ id, until }: Silence): string => `${id} ${until}`;

export class SilenceTracker {
  private silences: readonly Silence[] = [];
  private records = new Map<string, SilenceRecord>();
  private readonly startedAt: number;

  constructor(
    private readonly recurrences: Recurrences,
    private readonly clock: Pick<ClockAndLogger, "now" | "steadyNow">,
  ) {
    this.startedAt = clock.steadyNow();
  }

  /** Replaces the operator's silences. */
  set(silences: readonly Silence[]): void {
    this.silences = silences;
    this.records = new Map(silences.map((it) => [nameOf(it), this.records.get(nameOf(it)) ?? this.createRecord(it)]));
  }

  /** Ends the silences of the conditions that have recovered, or that have returned after a recovery and now last. */
  review(): void {
    const now = this.clock.steadyNow();
    for (const [{ conditions }, record] of this.listRecords()) {
      const endsAt = this.clock.now() + record.deadline - now;
      if (endsAt < record.endsAt - CLOCK_STEP_MS) record.endsAt = endsAt;
      if (record.isInAdvance) continue;
      for (const id of Object.keys(conditions).filter((it) => !record.ended.includes(it)))
        if (this.measureAbsence(id) >= RECOVERED_AFTER_MS || this.hasReturnedToStay(id, record)) record.ended.push(id);
    }
  }

  /** Returns the silence that covers a condition at this severity and level, or at any if `rank` is omitted. */
  find(id: string, rank?: AlertSeverityAndMagnitude): Silence | undefined {
    return this.silences.find((silence) => {
      const limit = silence.conditions[id];
      return limit && (!rank || isAtMostAsSevere(rank, limit)) && this.covers(silence, id);
    });
  }

  listActive(): Silence[] {
    return this.silences.filter((silence) => Object.keys(silence.conditions).some((id) => this.covers(silence, id)));
  }

  toStored(): StoredSilenceRecord[] {
    return [...this.records.values()].map(({ deadline: _, ...record }) => record);
  }

  restore(stored: readonly StoredSilenceRecord[]): void {
    const [wall, now] = [this.clock.now(), this.clock.steadyNow()];
    this.records = new Map(stored.map((it) => [it.name, { ...it, deadline: now + it.endsAt - wall }]));
    for (const it of this.silences)
      if (!this.records.has(nameOf(it))) this.records.set(nameOf(it), this.createRecord(it));
  }

  private listRecords(): [Silence, SilenceRecord][] {
    return this.silences.map((silence) => [silence, this.records.get(nameOf(silence))!]);
  }

  private covers(silence: Silence, id: string): boolean {
    const { endsAt, deadline, ended } = this.records.get(nameOf(silence))!;
    return this.clock.now() < endsAt && this.clock.steadyNow() < deadline && !ended.includes(id);
  }

  private createRecord(silence: Silence): SilenceRecord {
    const { id, until, conditions, durationMs = LONGEST_SILENCE_MS } = silence;
    const [wall, now] = [this.clock.now(), this.clock.steadyNow()];
    const leftMs = Math.min(Date.parse(until) - wall, durationMs);
    const wasOpen = (condition: string): boolean =>
      this.recurrences.find(condition) !== undefined && this.measureAbsence(condition) < READ_WITHIN_MS;
    const isInAdvance = PLANNABLE.some((prefix) => id.startsWith(prefix)) && !Object.keys(conditions).some(wasOpen);
    const counts = Object.fromEntries(Object.keys(conditions).map((it) => [it, this.recurrences.find(it)?.count ?? 0]));
    return { name: nameOf(silence), isInAdvance, endsAt: wall + leftMs, deadline: now + leftMs, ended: [], counts };
  }

  /** Returns for how long a condition has been absent. A flapping one is absent only once its page has resolved. */
  private measureAbsence(id: string): number {
    const [recurrence, now] = [this.recurrences.find(id), this.clock.steadyNow()];
    if (!recurrence) return now - this.startedAt;
    return this.recurrences.isFlapping(id) && !this.recurrences.isStable(id, now)
      ? 0
      : now - (recurrence.endedAt ?? now);
  }

  private hasReturnedToStay(id: string, { counts }: SilenceRecord): boolean {
    return (
      this.recurrences.isLasting(id, this.clock.steadyNow()) && this.recurrences.find(id)!.count > (counts[id] ?? 0)
    );
  }
}
