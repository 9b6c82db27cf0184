/** Compares measured times with the bounds that the lease's and Nomad's timing settings guarantee. */
import { MAX_HEARTBEAT_TTL_MULTIPLE, NOMAD_ELECTION_ALLOWANCE, SESSION_TTL_MULTIPLE } from "../../contracts/singleton";
import { Duration } from "../../contracts/units";
import {
  TIMING_GUARANTEE_IDS,
  WORKER_FREEZE_THRESHOLD_MS,
  HEARTBEAT_TICK_MS,
  type TimingGuaranteeId,
  type DrillCaseRun,
  type DrillReport,
  type LeaseStateTransition,
  type WorkerRunningInterval,
} from "./result";

/**
 * Identifies a failover time that the drill measures and compares with its limit.
 * `dead-after`: from the last lease renewal until all worker processes were dead.
 * `take-over`: from the last renewal until another worker held the lease.
 * `detection`: from the loss of a node until the replacement worker was in standby.
 * `detection-leader`: the same, when the lost node was Nomad's leader.
 */
export type FailoverTimeMetricId = TimingGuaranteeId | "dead-after" | "take-over" | "detection" | "detection-leader";

export interface MeasuredTimeWithLimit {
  /** The longest measured time, in milliseconds. */
  readonly measuredMs: number;
  /** The limit that `measuredMs` must not exceed, in milliseconds. */
  readonly of: number;
  readonly samples: number;
}

/** Returns the worst measured value and the limit of each failover time. Times that no run measured are omitted. */
export function computeWorstFailoverTimesAndLimits(
  report: DrillReport,
): Partial<Record<FailoverTimeMetricId, MeasuredTimeWithLimit>> {
  const runs = report.runs.filter(({ error }) => error === null);
  const value = (name: string): number => parseDurationMs(report.settings.values[name]);
  const expiryMs = SESSION_TTL_MULTIPLE * value("lease.ttl");
  const lost = runs.filter(({ expectations }) => expectations.some(({ bound }) => bound?.id === "node-lost"));
  const ofLeader = (run: DrillCaseRun): boolean => run.caseId.includes("leader");
  const all: [FailoverTimeMetricId, number, readonly number[]][] = [
    ...TIMING_GUARANTEE_IDS.map((id): [FailoverTimeMetricId, number, readonly number[]] => {
      const found = runs.flatMap(({ expectations }) =>
        expectations.flatMap(({ bound }) => (bound?.id === id ? [bound] : [])),
      );
      return [id, Math.min(...found.map(({ ofMs }) => ofMs)), found.map(({ measuredMs }) => measuredMs)];
    }),
    ["dead-after", value("lease.deadAfter"), runs.flatMap(measureShutdownTimes)],
    // A standby worker tries to acquire the lease once per `renewEvery`. An attempt just before Consul's lock-delay
    // ends fails, which delays the takeover by another interval.
    [
      "take-over",
      expiryMs + value("lease.lockDelay") + 2 * value("lease.renewEvery"),
      lost.flatMap((run) => measureTakeoverTimes(run, expiryMs)),
    ],
    [
      "detection",
      MAX_HEARTBEAT_TTL_MULTIPLE * value("nomad.minHeartbeatTtl") + value("nomad.heartbeatGrace"),
      lost.filter((run) => !ofLeader(run)).flatMap(measureReplacementStartDelays),
    ],
    [
      "detection-leader",
      NOMAD_ELECTION_ALLOWANCE.milliseconds + value("nomad.failoverHeartbeatTtl"),
      lost.filter(ofLeader).flatMap(measureReplacementStartDelays),
    ],
  ];
  return Object.fromEntries(
    all
      .filter(([, of, samples]) => samples.length > 0 && Number.isFinite(of))
      .map(([id, of, samples]) => [id, { measuredMs: Math.round(Math.max(...samples)), of, samples: samples.length }]),
  );
}

function parseDurationMs(text: string | undefined): number {
  return text === undefined ? Number.NaN : Duration.parse(text).milliseconds;
}

/**
 * Matches the reason that the lease wrapper logs when it stops its worker because renewals failed
 * (runtime/worker-lease/protocol.ts).
 */
const NO_RENEWAL_PATTERN = /^no renewal for (\d+) ms/;

/**
 * A "releasing" log entry within this time of a worker's last heartbeat means that the worker's lease was released. A
 * later entry comes from a standby's failed attempt to acquire the lease.
 */
const LEASE_RELEASE_WINDOW_MS = 2_000;

/** Returns when the last successful lease renewal was sent, derived from the reason that the lease wrapper logged. */
function lastRenewalTime({ at, reason }: LeaseStateTransition): number | undefined {
  const silent = NO_RENEWAL_PATTERN.exec(reason ?? "")?.[1];
  return silent === undefined ? undefined : at - Number(silent);
}

/**
 * Returns, for each lease given up, the milliseconds from its last renewal until all worker processes were dead. Skips
 * cases in which the lease wrapper (the worker's supervisor) was paused, because its worker was paused too.
 */
export function measureShutdownTimes({ phases, stretches }: DrillCaseRun): number[] {
  return groupPhasesByAllocation(phases).flatMap((own) =>
    own.flatMap((phase, index) => {
      const renewed = lastRenewalTime(phase);
      if (renewed === undefined || (index > 0 && lastRenewalTime(own[index - 1]) !== undefined)) return [];
      const ran = findLeasedIntervalAt(stretches, phase.node, renewed);
      if (!ran || ran.to < phase.at - WORKER_FREEZE_THRESHOLD_MS) return [];
      const dead = own.slice(index).find((later) => later.phase === "releasing");
      return [Math.max(dead?.at ?? 0, ran.to + (dead ? 0 : HEARTBEAT_TICK_MS)) - renewed];
    }),
  );
}

/**
 * Returns, for each lease that expired instead of being released, the milliseconds from its last renewal until the next
 * worker acquired it. If the renewal time was not logged, the old worker's last heartbeat is used, which is up to a
 * second later.
 * @param expiryMs time after which Consul expires a session. A takeover is skipped if the next worker began to wait for
 * the lease only after that time
 */
export function measureTakeoverTimes({ phases, stretches }: DrillCaseRun, expiryMs: number): number[] {
  const inOrder = phases.toSorted((a, b) => a.at - b.at);
  return inOrder.flatMap((taken) => {
    // Identify the previous lease holder by its heartbeat ticks, because a killed node's log is lost.
    const earlier = stretches
      .filter(({ policy, from, to }) => policy === "lease" && from < taken.at && to <= taken.at)
      .sort((a, b) => b.to - a.to)[0];
    if (taken.phase !== "active" || !earlier) return [];
    const until = inOrder.filter(({ node, at }) => node === earlier.node && at > earlier.from && at < taken.at);
    const silent = until.map(lastRenewalTime).find((at) => at !== undefined);
    if (
      silent === undefined &&
      until.some(({ phase, at }) => phase === "releasing" && Math.abs(at - earlier.to) < LEASE_RELEASE_WINDOW_MS)
    )
      return [];
    const from = silent ?? earlier.to;
    const stoodBy = inOrder.find(({ allocation, at }) => allocation === taken.allocation && at > from)?.at ?? taken.at;
    return stoodBy - from < expiryMs ? [taken.at - from] : [];
  });
}

/**
 * Returns the milliseconds from the first fault until the replacement worker's allocation began to wait for the lease,
 * as a list of at most one sample.
 */
export function measureReplacementStartDelays({ phases, events }: DrillCaseRun): number[] {
  const fault = Math.min(...events.filter(({ kind }) => kind === "fault").map(({ at }) => at));
  const first = phases.filter(({ at, reason }) => at > fault && reason === "starting").map(({ at }) => at);
  return first.length > 0 ? [Math.min(...first) - fault] : [];
}

/** Groups lease phases by allocation, each group in time order. */
function groupPhasesByAllocation(phases: readonly LeaseStateTransition[]): LeaseStateTransition[][] {
  const names = [...new Set(phases.map(({ allocation }) => allocation))];
  return names.map((name) => phases.filter(({ allocation }) => allocation === name).sort((a, b) => a.at - b.at));
}

/** Returns the running interval of the platform's worker (the one with a lease) that covers the given node and time. */
function findLeasedIntervalAt(
  stretches: readonly WorkerRunningInterval[],
  node: string,
  at: number,
): WorkerRunningInterval | undefined {
  return stretches.find(
    (stretch) => stretch.policy === "lease" && stretch.node === node && stretch.from <= at && stretch.to >= at,
  );
}
