/** Counts how often each alert condition has fired, so that one which comes and goes (flaps) becomes one page. */

/** How long a condition must be absent before its occurrences are forgotten, and a flapping page resolves. */
export const STABLE_AFTER_MS = 1_800_000;
/** The occurrence from which a condition flaps. The second still resolves at once, as after a failed first repair. */
const FLAPS_FROM = 3;
/** A condition that has returned is lasting after this time, and after this multiple of its longest occurrence. */
const LASTING = { afterMs: 600_000, factor: 3 };

export interface Recurrence {
  /** Number of occurrences since the condition was last stable. */
  count: number;
  /** Duration of the longest occurrence that has ended. */
  longestMs: number;
  /** When the latest occurrence began. */
  beganAt: number;
  /** When the latest occurrence ended. Unset while it lasts. */
  endedAt?: number;
  /** Whether the operator has been told that the latest occurrence is lasting. */
  isLastingSent?: boolean;
}

/** The recurrences of all conditions, by condition ID. They outlive their pages. */
export class Recurrences {
  private readonly all = new Map<string, Recurrence>();

  find(id: string): Readonly<Recurrence> | undefined {
    return this.all.get(id);
  }

  isFlapping(id: string): boolean {
    return (this.all.get(id)?.count ?? 0) >= FLAPS_FROM;
  }

  /** Returns whether a condition has returned, and has since stayed for much longer than it did before. */
  isLasting(id: string, now: number): boolean {
    const it = this.all.get(id);
    if (!it || it.count < 2 || it.endedAt !== undefined) return false;
    return now - it.beganAt >= Math.max(LASTING.afterMs, LASTING.factor * it.longestMs);
  }

  /** Returns true once for each occurrence in which a flapping condition has become lasting. */
  claimLastingAlert(id: string, now: number): boolean {
    const it = this.all.get(id);
    if (!it || it.isLastingSent || !this.isFlapping(id) || !this.isLasting(id, now)) return false;
    return (it.isLastingSent = true);
  }

  /**
   * @param related IDs of the current conditions that share this one's cause. If one is new since this one recovered, as
   * a lost node is, it explains the return, which then is no sign of flapping.
   */
  begin(id: string, now: number, related: readonly string[] = []): void {
    this.end(id, now);
    const last = this.isStable(id, now) ? undefined : this.all.get(id);
    const isExplained = related.some((other) => {
      const it = this.all.get(other);
      return !it || (it.count === 1 && it.beganAt > (last?.endedAt ?? now));
    });
    const count = last ? last.count + Number(!isExplained) : 1;
    this.all.set(id, { count, longestMs: last?.longestMs ?? 0, beganAt: now });
  }

  /** Records that a condition holds. After an absence that was too short to resolve it, only a flapping one counts. */
  resume(id: string, now: number): void {
    const it = this.all.get(id);
    if (it && !this.isFlapping(id)) it.endedAt = undefined;
    else if (!it || it.endedAt !== undefined) this.begin(id, now);
  }

  end(id: string, now: number): void {
    const it = this.all.get(id);
    if (it && it.endedAt === undefined) [it.endedAt, it.longestMs] = [now, Math.max(it.longestMs, now - it.beganAt)];
  }

  isStable(id: string, now: number): boolean {
    return now - (this.all.get(id)?.endedAt ?? now) >= STABLE_AFTER_MS;
  }

  forget(id: string): void {
    this.all.delete(id);
  }

  forgetStable(now: number): void {
    for (const id of this.all.keys()) if (this.isStable(id, now)) this.all.delete(id);
  }

  /** Omits a first occurrence that still lasts, because its page implies it. */
  toStored(): [string, Recurrence][] {
    return [...this.all].filter(([, { count, endedAt }]) => count > 1 || endedAt !== undefined);
  }

  /** Restores stored recurrences. Their times are from another guardian's clock, which may have been ahead. */
  restore(stored: readonly (readonly [string, Recurrence])[], now: number): void {
    for (const [id, { beganAt, endedAt, ...rest }] of stored)
      if (!this.all.has(id))
        this.all.set(id, { ...rest, beganAt: Math.min(beganAt, now), endedAt: endedAt && Math.min(endedAt, now) });
  }
}
