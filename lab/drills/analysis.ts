/**
 * Measures for how long a job's workers ran concurrently or not at all in one run of a drill case, from the workers'
 * heartbeats and exchange connections.
 */
import {
  longestInterval,
  findGaps,
  intervalLength,
  findOverlaps,
  totalIntervalLength,
  clipIntervalsToWindow,
  type WorkerInstanceInterval,
  type TimeInterval,
  type WorkerOverlap,
} from "./analysis-intervals";
import {
  WORKER_FREEZE_THRESHOLD_MS,
  MAX_TOLERATED_WORKER_STALL_MS,
  HEARTBEAT_TICK_MS,
  type DrillCaseRun,
  type ExchangeConnection,
  type DrillEvent,
  type WorkerJobVariant,
  type WorkerUptimeMeasurements,
  type WorkerRunningInterval,
} from "./result";

/**
 * Shortest pause in heartbeat ticks that counts as a frozen worker. During a shorter pause, the worker may only have
 * been starved of CPU. The shortest freeze that a drill case injects is 40 s.
 */
const MIN_FREEZE_MS = 5_000;

/** The recorded data from which the measurements of one drill case run are computed. */
export type RunObservations = Pick<DrillCaseRun, "from" | "to" | "events" | "stretches" | "connections">;

export function measureWorkerUptime(policy: WorkerJobVariant, run: RunObservations): WorkerUptimeMeasurements {
  const own = runningIntervals(policy, run);
  const gaps = findWorkerGaps(policy, run);
  const last = gaps.at(-1);
  const began = firstDisruptionTime(run);
  // A short gap at the end of the run is not an outage: a busy machine may just have stalled the worker.
  const endsDown = last && last.to >= run.to && intervalLength(last) > MAX_TOLERATED_WORKER_STALL_MS;
  return {
    overlapMs: roundToTenth(totalIntervalLength(findOverlaps(own))),
    overlapAtMostMs: roundToTenth(totalIntervalLength(findOverlaps(upperBoundIntervals(policy, run)))),
    connectionOverlapMs: roundToTenth(totalIntervalLength(findOverlaps(activeConnectionIntervals(policy, run)))),
    longestGapMs: roundToTenth(longestLength(gaps)),
    starts: instancesStartedInRun(policy, run).length,
    undisturbed:
      new Set(own.map(({ instance }) => instance)).size === 1 && longestLength(gaps) <= MAX_TOLERATED_WORKER_STALL_MS,
    downForMs: endsDown ? null : last && last.to > began ? roundToTenth(last.to - began) : 0,
  };
}

/** Returns the intervals in which heartbeats prove that two workers ran at once, for the report's timeline. */
export function findWorkerOverlaps(policy: WorkerJobVariant, run: RunObservations): WorkerOverlap[] {
  return findOverlaps(runningIntervals(policy, run));
}

/**
 * Returns the intervals of a drill run in which no worker ran. The run begins and ends between two heartbeat ticks, so
 * a gap at either end counts only if it is longer than `WORKER_FREEZE_THRESHOLD_MS`.
 */
export function findWorkerGaps(policy: WorkerJobVariant, run: RunObservations): TimeInterval[] {
  return findGaps(runningIntervals(policy, run), run).filter(
    (gap) => intervalLength(gap) > WORKER_FREEZE_THRESHOLD_MS || (gap.from > run.from && gap.to < run.to),
  );
}

/** Returns the time of a run's first fault or operator action, or the run's start if it has neither. */
export function firstDisruptionTime({ events, from }: Pick<DrillCaseRun, "events" | "from">): number {
  const faults = events.filter(({ kind }) => kind === "fault" || kind === "action").map(({ at }) => at);
  return faults.length > 0 ? Math.min(...faults) : from;
}

/**
 * Returns the longest time between two consecutive `arrivals` while a fault was active, in milliseconds. Time before
 * the first timestamp and after the last does not count.
 * @param arrivals timestamps of events that should occur continuously, such as orders
 */
export function longestEventGapDuringFault(arrivals: readonly number[], events: readonly DrillEvent[]): number {
  const [broken, healed] = [
    events.find(({ kind }) => kind === "fault"),
    events.findLast(({ kind }) => kind === "heal"),
  ];
  if (!broken || !healed) return 0;
  const inOrder = arrivals.toSorted((a, b) => a - b);
  return roundToTenth(
    longestLength(
      clipIntervalsToWindow(
        inOrder.slice(1).map((to, before) => ({ from: inOrder[before], to })),
        { from: broken.at, to: healed.at },
      ),
    ),
  );
}

function runningIntervals(
  policy: WorkerJobVariant,
  { stretches, ...window }: RunObservations,
): WorkerRunningInterval[] {
  return clipIntervalsToWindow(
    stretches.filter((stretch) => stretch.policy === policy),
    window,
  );
}

/**
 * Returns an upper bound on the intervals in which workers ran. A worker is assumed to have run for one heartbeat
 * interval after its last heartbeat, and through any pause too short to be an injected freeze.
 */
function upperBoundIntervals(
  policy: WorkerJobVariant,
  { stretches, ...window }: RunObservations,
): WorkerInstanceInterval[] {
  const own = stretches.filter((stretch) => stretch.policy === policy).sort((a, b) => a.from - b.from);
  const running = own.map(({ instance, from, to }) => {
    const next = own.find((later) => later.instance === instance && later.from > to);
    return { instance, from, to: next && next.from - to < MIN_FREEZE_MS ? next.from : to + HEARTBEAT_TICK_MS };
  });
  return clipIntervalsToWindow(running, window);
}

/**
 * Returns each exchange connection's interval up to the worker's last message. The socket's close time is not used,
 * because a partitioned worker's socket stays open.
 */
function activeConnectionIntervals(
  policy: WorkerJobVariant,
  { connections, ...window }: RunObservations,
): WorkerInstanceInterval[] {
  const own = connections.filter((connection: ExchangeConnection) => connection.policy === policy);
  return clipIntervalsToWindow(
    own.map(({ instance, from, heardAt }) => ({ instance, from, to: heardAt })),
    window,
  );
}

/** Returns the worker instances that started during the drill run, judged by their first heartbeat tick. */
function instancesStartedInRun(policy: WorkerJobVariant, { stretches, from, to }: RunObservations): string[] {
  const first = new Map<string, number>();
  for (const stretch of stretches)
    if (stretch.policy === policy)
      first.set(stretch.instance, Math.min(stretch.from, first.get(stretch.instance) ?? Infinity));
  // A worker that was already running writes a tick within WORKER_FREEZE_THRESHOLD_MS of the run's start, so it does not
  // count as started.
  return [...first].filter(([, at]) => at > from + WORKER_FREEZE_THRESHOLD_MS && at < to).map(([instance]) => instance);
}

function longestLength(intervals: readonly TimeInterval[]): number {
  const found = longestInterval(intervals);
  return found ? intervalLength(found) : 0;
}

/** Rounds to a tenth of a millisecond. More precision is meaningless on a busy machine. */
function roundToTenth(ms: number): number {
  return Math.round(ms * 10) / 10;
}
