/**
 * Finds overlaps and gaps in the intervals in which workers ran. Intervals are half-open, so adjacent ones do not
 * overlap.
 */

export interface TimeInterval {
  readonly from: number;
  readonly to: number;
}

/** An interval in which one worker instance ran or was connected. */
export interface WorkerInstanceInterval extends TimeInterval {
  readonly instance: string;
}

/** An interval in which more than one worker instance ran. */
export interface WorkerOverlap extends TimeInterval {
  /** Names of the overlapping instances, sorted. */
  readonly instances: readonly string[];
}

/** Returns the intervals in which two or more instances ran, in order, with adjacent ones merged. */
export function findOverlaps(times: readonly WorkerInstanceInterval[]): WorkerOverlap[] {
  const edges = times
    .flatMap(({ instance, from, to }) =>
      to > from
        ? [
            { at: from, instance, by: 1 },
            { at: to, instance, by: -1 },
          ]
        : [],
    )
    .sort((a, b) => a.at - b.at);
  const running = new Map<string, number>();
  const found: { from: number; to: number; instances: Set<string> }[] = [];
  let since = 0;
  for (const { at, instance, by } of edges) {
    if (running.size > 1 && at > since) {
      const last = found.at(-1);
      if (last?.to === since) {
        last.to = at;
        for (const name of running.keys()) last.instances.add(name);
      } else found.push({ from: since, to: at, instances: new Set(running.keys()) });
    }
    since = at;
    const times = (running.get(instance) ?? 0) + by;
    if (times === 0) running.delete(instance);
    else running.set(instance, times);
  }
  return found.map(({ instances, ...interval }) => ({ ...interval, instances: [...instances].sort() }));
}

/** Returns the intervals inside the window in which no worker ran, in order. */
export function findGaps(times: readonly TimeInterval[], window: TimeInterval): TimeInterval[] {
  const gaps: TimeInterval[] = [];
  let until = window.from;
  for (const { from, to } of times.toSorted((a, b) => a.from - b.from)) {
    if (from >= window.to) break;
    if (from > until) gaps.push({ from: until, to: from });
    until = Math.max(until, to);
  }
  if (until < window.to) gaps.push({ from: until, to: window.to });
  return gaps;
}

/** Clips the intervals to the window, and drops those outside it. */
export function clipIntervalsToWindow<T extends TimeInterval>(intervals: readonly T[], window: TimeInterval): T[] {
  return intervals
    .map((interval) => ({
      ...interval,
      from: Math.max(interval.from, window.from),
      to: Math.min(interval.to, window.to),
    }))
    .filter(({ from, to }) => to > from);
}

/** Returns the longest interval (the first one in a tie), or undefined for an empty list. */
export function longestInterval<T extends TimeInterval>(intervals: readonly T[]): T | undefined {
  return intervals.reduce<T | undefined>(
    (best, interval) => (best && intervalLength(best) >= intervalLength(interval) ? best : interval),
    undefined,
  );
}

export function intervalLength({ from, to }: TimeInterval): number {
  return to - from;
}

export function totalIntervalLength(intervals: readonly TimeInterval[]): number {
  return intervals.reduce((sum, interval) => sum + intervalLength(interval), 0);
}
