/** Computes one policy's measurements for one run of a case, from the ticks and the exchange's record. */
import {
  longest,
  gapsOf,
  lengthOf,
  overlapsOf,
  sumOf,
  within,
  type Held,
  type Interval,
  type Overlap,
} from "./analysis-intervals";
import {
  FROZEN_AFTER_MS,
  STALLED_FOR_MS,
  TICK_MS,
  type CaseRun,
  type Connection,
  type DrillEvent,
  type Policy,
  type PolicyMeasures,
  type Stretch,
} from "./result";

/**
 * Shortest pause in ticks that counts as a freeze. In a shorter one, the worker may only have been starved of CPU. The
 * shortest freeze that a case injects is 40 s.
 */
const LEAST_FREEZE_MS = 5_000;

/** The recorded data from which a run's measurements are computed. */
export type Observed = Pick<CaseRun, "from" | "to" | "events" | "stretches" | "connections">;

export function measuresOf(policy: Policy, run: Observed): PolicyMeasures {
  const own = stretchesIn(policy, run);
  const gaps = pausesOf(policy, run);
  const last = gaps.at(-1);
  const began = disturbedAt(run);
  // A run may end while a busy machine stalls the worker.
  const endsDown = last && last.to >= run.to && lengthOf(last) > STALLED_FOR_MS;
  return {
    overlapMs: round(sumOf(overlapsOf(own))),
    overlapAtMostMs: round(sumOf(overlapsOf(atMost(policy, run)))),
    connectionOverlapMs: round(sumOf(overlapsOf(heard(policy, run)))),
    longestGapMs: round(longestLength(gaps)),
    starts: startedIn(policy, run).length,
    undisturbed: new Set(own.map(({ instance }) => instance)).size === 1 && longestLength(gaps) <= STALLED_FOR_MS,
    downForMs: endsDown ? null : last && last.to > began ? round(last.to - began) : 0,
  };
}

/** Returns the intervals in which two workers certainly ran, for the timeline. */
export function overlapsIn(policy: Policy, run: Observed): Overlap[] {
  return overlapsOf(stretchesIn(policy, run));
}

/**
 * Returns the intervals of a run in which no worker ran. A run begins and ends between ticks, so a gap at either end
 * counts only if it is longer than `FROZEN_AFTER_MS`.
 */
export function pausesOf(policy: Policy, run: Observed): Interval[] {
  return gapsOf(stretchesIn(policy, run), run).filter(
    (gap) => lengthOf(gap) > FROZEN_AFTER_MS || (gap.from > run.from && gap.to < run.to),
  );
}

/** Returns the time of a run's first fault or operator action, or the run's start if it has neither. */
export function disturbedAt({ events, from }: Pick<CaseRun, "events" | "from">): number {
  const faults = events.filter(({ kind }) => kind === "fault" || kind === "action").map(({ at }) => at);
  return faults.length > 0 ? Math.min(...faults) : from;
}

/**
 * Returns the longest time between two consecutive arrivals while a fault was active, in milliseconds. Time before the
 * first arrival and after the last does not count.
 * @param arrivals timestamps of events that should occur continuously, such as orders
 */
export function silenceOf(arrivals: readonly number[], events: readonly DrillEvent[]): number {
  const [broken, healed] = [
    events.find(({ kind }) => kind === "fault"),
    events.findLast(({ kind }) => kind === "heal"),
  ];
  if (!broken || !healed) return 0;
  const inOrder = arrivals.toSorted((a, b) => a - b);
  return round(
    longestLength(
      within(
        inOrder.slice(1).map((to, before) => ({ from: inOrder[before], to })),
        { from: broken.at, to: healed.at },
      ),
    ),
  );
}

function stretchesIn(policy: Policy, { stretches, ...window }: Observed): Stretch[] {
  return within(
    stretches.filter((stretch) => stretch.policy === policy),
    window,
  );
}

/**
 * Returns an upper bound on the intervals in which workers ran: a worker may have run for one tick after its last, and
 * through any pause too short to be an injected freeze.
 */
function atMost(policy: Policy, { stretches, ...window }: Observed): Held[] {
  const own = stretches.filter((stretch) => stretch.policy === policy).sort((a, b) => a.from - b.from);
  const running = own.map(({ instance, from, to }) => {
    const next = own.find((later) => later.instance === instance && later.from > to);
    return { instance, from, to: next && next.from - to < LEAST_FREEZE_MS ? next.from : to + TICK_MS };
  });
  return within(running, window);
}

/**
 * Returns each exchange connection's interval up to the worker's last message. The socket's close time is not used,
 * because a partitioned worker's socket stays open.
 */
function heard(policy: Policy, { connections, ...window }: Observed): Held[] {
  const own = connections.filter((connection: Connection) => connection.policy === policy);
  return within(
    own.map(({ instance, from, heardAt }) => ({ instance, from, to: heardAt })),
    window,
  );
}

/** Returns the worker instances whose first tick falls within the run. */
function startedIn(policy: Policy, { stretches, from, to }: Observed): string[] {
  const first = new Map<string, number>();
  for (const stretch of stretches)
    if (stretch.policy === policy)
      first.set(stretch.instance, Math.min(stretch.from, first.get(stretch.instance) ?? Infinity));
  // A worker that was already running ticks again within FROZEN_AFTER_MS, and does not count as started.
  return [...first].filter(([, at]) => at > from + FROZEN_AFTER_MS && at < to).map(([instance]) => instance);
}

function longestLength(intervals: readonly Interval[]): number {
  const found = longest(intervals);
  return found ? lengthOf(found) : 0;
}

/** Rounds to a tenth of a millisecond. More precision is meaningless on a busy machine. */
function round(ms: number): number {
  return Math.round(ms * 10) / 10;
}
