/**
 * Measures the age of other programs' timestamps. A timestamp is compared with the wall clock only when it is first
 * read, and then ages on the steady clock, so that a later step of either clock changes no age.
 */
import { isInFuture } from "../shared/clock-skew";
import type { Clocks } from "./clock-and-logger";

/** The age of a timestamp that its writer renews every few seconds, as a sign of life. */
export class RenewalAge {
  private last: { at: number; readAt: number; renewedAt: number } | undefined;

  constructor(private readonly clocks: Clocks) {}

  /** Returns the age in milliseconds, or NaN if the timestamp is invalid, or in the future and not seen to advance. */
  measure(at: number): number {
    const [last, now, steadyNow] = [this.last, this.clocks.now(), this.clocks.steadyNow()];
    if (last?.at === at && !Number.isNaN(last.renewedAt)) return steadyNow - last.renewedAt;
    // A later timestamp was written after its predecessor was first read, whatever the writer's clock shows.
    const limitMs = last && at > last.at ? steadyNow - last.readAt : Infinity;
    const knownMs = Math.min(isInFuture(at, now) ? Infinity : Math.max(0, now - at), limitMs);
    const ageMs = Number.isFinite(knownMs) ? knownMs : NaN;
    this.last = { at, readAt: last?.at === at ? last.readAt : steadyNow, renewedAt: steadyNow - ageMs };
    return ageMs;
  }
}

/** The ages of the events in a list that is read repeatedly. An event in the future ages from its first reading. */
export class EventAges {
  private occurredAt = new Map<number, number>();
  private readAt = -Infinity;

  constructor(private readonly clocks: Clocks) {}

  /** Records the timestamps of the complete list. Returns a function that gives the age of each, in milliseconds. */
  observe(timestamps: readonly number[]): (at: number) => number {
    const [now, steadyNow] = [this.clocks.now(), this.clocks.steadyNow()];
    // An event that the previous reading lacked has occurred since, whatever its timestamp says.
    const locate = (at: number): number =>
      this.occurredAt.get(at) ?? Math.max(steadyNow - Math.max(0, now - at), this.readAt);
    const occurredAt = new Map(timestamps.map((at) => [at, locate(at)]));
    [this.occurredAt, this.readAt] = [occurredAt, steadyNow];
    return (at) => steadyNow - (occurredAt.get(at) ?? NaN);
  }
}
