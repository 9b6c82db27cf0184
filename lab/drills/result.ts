/**
 * A drill's results, as stored in result.json.
 *
 * Every numeric timestamp named `at`, `from`, `to` or `...At` is in milliseconds of CLOCK_MONOTONIC. All lab machines
 * are containers on one kernel, so their timestamps and the drill's are directly comparable.
 */

/**
 * The worker job policies that the drill compares. `lease`: the platform's worker, which must hold a Consul lease.
 * `plain`: the same program under a typical hand-written job, without a lease.
 */
export const WORKER_JOB_VARIANTS = ["lease", "plain"] as const;
export type WorkerJobVariant = (typeof WORKER_JOB_VARIANTS)[number];

/** Interval at which a running worker writes a heartbeat tick, a timestamped line that proves it is running. */
export const HEARTBEAT_TICK_MS = 100;
/**
 * Pause in heartbeat ticks above which a worker counts as frozen. A busy machine delays a tick by less than these five
 * tick intervals.
 */
export const WORKER_FREEZE_THRESHOLD_MS = 500;
/**
 * Longest pause in heartbeat ticks that is attributed to machine load instead of the fault. On two cores, starting a
 * container or an agent was seen to stall a process for 0.6 s.
 */
export const MAX_TOLERATED_WORKER_STALL_MS = 1_000;

/** An interval in which one worker process ran without a pause, from its first heartbeat tick to its last. */
export interface WorkerRunningInterval {
  readonly policy: WorkerJobVariant;
  /** Identifies the worker process by host name, PID and a random part. A restarted worker is a new instance. */
  readonly instance: string;
  /** The machine on which the worker ran. */
  readonly node: string;
  readonly from: number;
  /** Time of the worker's last heartbeat tick. The worker may have run for up to HEARTBEAT_TICK_MS longer. */
  readonly to: number;
  readonly ticks: number;
}

/** A worker's WebSocket connection, as recorded by the exchange's test double. */
export interface ExchangeConnection {
  readonly policy: WorkerJobVariant;
  readonly instance: string;
  readonly from: number;
  /** Time of the worker's last message. A partitioned or dead worker's connection stays open for a while after it. */
  readonly heardAt: number;
  /** Null while the connection is open. */
  readonly closedAt: number | null;
}

/**
 * Kind of timeline event: an injected `fault`, an operator `action`, the `heal` that reverts either, or something
 * `seen` by the drill.
 */
export type DrillEventKind = "fault" | "action" | "heal" | "seen";

export interface DrillEvent {
  readonly at: number;
  readonly kind: DrillEventKind;
  /** One-line description of the event. */
  readonly what: string;
}

/** A change of lease state, such as standby to active, logged by the lease wrapper that supervises the worker. */
export interface LeaseStateTransition {
  readonly at: number;
  readonly node: string;
  /** First eight characters of the wrapper's allocation id. */
  readonly allocation: string;
  /** The lease wrapper's state: standby, acquiring, active, draining, killing, releasing, destroying or done. */
  readonly phase: string;
  readonly reason: string | null;
}

/**
 * Overlap, downtime and restarts of one worker job (with or without a lease) in one run of a drill case, derived from
 * the workers' heartbeat ticks.
 */
export interface WorkerUptimeMeasurements {
  /**
   * Time in which two or more worker processes certainly ran, because each wrote heartbeat ticks before and after it.
   */
  readonly overlapMs: number;
  /**
   * Upper bound on the time in which two workers ran. It assumes that each process ran for HEARTBEAT_TICK_MS after its
   * last heartbeat tick, and through every pause shorter than 5 s.
   */
  readonly overlapAtMostMs: number;
  /** Time in which two worker processes had active connections to the exchange. */
  readonly connectionOverlapMs: number;
  /** Longest time during the case in which no worker ran. */
  readonly longestGapMs: number;
  /** Number of worker processes that started during the case. */
  readonly starts: number;
  /** Whether the original process was the only worker, and never paused for more than MAX_TOLERATED_WORKER_STALL_MS. */
  readonly undisturbed: boolean;
  /**
   * Time from the first fault or action until the last gap ended; 0 if the worker never stopped, null if none ran at
   * the end.
   */
  readonly downForMs: number | null;
}

/**
 * Time limits that the platform guarantees and that drill cases measure.
 * `hand-over`: worker downtime during a planned handover of the lease.
 * `node-lost`: worker downtime after a node is lost, whether or not it is Nomad's leader.
 * `frozen`: how long two workers run at once after a node was paused until its lease expired.
 */
export const TIMING_GUARANTEE_IDS = ["hand-over", "node-lost", "frozen"] as const;
export type TimingGuaranteeId = (typeof TIMING_GUARANTEE_IDS)[number];

export interface ExpectationResult {
  /** Identifies the kind of expectation. Absent in older reports. */
  readonly id?: string;
  /** The expected result, for example "no worker overlap". */
  readonly what: string;
  readonly held: boolean;
  /** The actual result, for example "0 ms". */
  readonly found: string;
  /**
   * The measured time and its limit, if the expectation checks a time limit that the platform guarantees. Shown in the
   * report's table of timing margins.
   */
  readonly bound?: { readonly id: TimingGuaranteeId; readonly measuredMs: number; readonly ofMs: number };
}

/** Duplicate work counted during a case, at the exchange and in the database. */
export interface DuplicateWorkCounts {
  /**
   * Orders that the exchange received more than once, by client order id or by API request. Excludes those of the
   * lease-less comparison workers.
   */
  readonly orders: number;
  /**
   * Total orders that reached the exchange during the drill case. If none did, finding no duplicates proves nothing.
   */
  readonly ordersSent: number;
  /** Number of orders that one of the platform's workers sent after its replacement had started. */
  readonly ordersInOverlap: number;
  /**
   * Orders that the plain (lease-less) workers sent twice. They are reported for comparison, and never fail a drill
   * case.
   */
  readonly plainOrders: number;
  /**
   * Number of ingestion runs in the database that overlap another worker's run of the same feed. Plain (lease-less)
   * workers write no ingestion runs.
   */
  readonly runs: number;
  /**
   * Duplicate order book rows (same trading pair and timestamp) written by two workers. Always 0 if the rows are in
   * Postgres, where a key constraint rejects duplicates.
   */
  readonly rows: number;
}

/** The results of one repetition of a drill case. */
export interface DrillCaseRun {
  readonly caseId: string;
  readonly title: string;
  /** Heading under which the case is listed, for example "Nodes". */
  readonly group: string;
  /** Number of this repetition, counted from 1. */
  readonly repetition: number;
  /** Wall clock start time, in ISO 8601. */
  readonly startedAt: string;
  /** Start of the measured window, a few seconds before the fault. It ends at `to`, a few seconds after recovery. */
  readonly from: number;
  readonly to: number;
  readonly events: readonly DrillEvent[];
  readonly stretches: readonly WorkerRunningInterval[];
  readonly connections: readonly ExchangeConnection[];
  readonly phases: readonly LeaseStateTransition[];
  readonly measures: Readonly<Record<WorkerJobVariant, WorkerUptimeMeasurements>>;
  readonly duplicates: DuplicateWorkCounts;
  readonly expectations: readonly ExpectationResult[];
  /**
   * Time until the lab was healthy, from when the last fault was reverted or the operator action ended; null after a
   * timeout.
   */
  readonly recoveredMs: number | null;
  /** An error in the drill itself, which makes the run inconclusive; otherwise null. */
  readonly error: string | null;
}

interface DrillSettings {
  readonly environment: string;
  readonly cases: readonly string[];
  readonly repetitions: number;
  /** Environment settings that affect the results, by name, for example `"lease.ttl": "10s"`. */
  readonly values: Readonly<Record<string, string>>;
}

export interface DrillHostInfo {
  readonly cores: number;
  readonly memoryBytes: number;
  readonly kernel: string;
  /** Version of the container engine. */
  readonly engine: string;
}

export interface SkippedRun {
  readonly caseId: string;
  readonly title: string;
  /** The repetition that an interruption prevented. Absent if the whole case was left out. */
  readonly repetition?: number;
  readonly why: string;
}

/** A run that an error in the drill aborted, and that was later restarted. */
export type AbortedRun = Pick<DrillCaseRun, "caseId" | "title" | "repetition" | "startedAt"> & {
  readonly error: string;
};

/**
 * Results that a resumed drill kept although they were measured at another commit, or with different settings that do
 * not affect their cases.
 */
export interface ResultsReusedFromEarlierDrill {
  readonly commit: string;
  /**
   * The environment settings under which these runs were measured, by name. Lists only those that have since changed.
   */
  readonly values: Readonly<Record<string, string>>;
  readonly runs: readonly { readonly caseId: string; readonly repetitions: readonly number[] }[];
}

/** The content of result.json, which is rewritten after each run of a case. */
export interface DrillReport {
  /** When the drill began, in ISO 8601. */
  readonly createdAt: string;
  /** The commit at which the drill last started or resumed, with "+changes" if the working tree was dirty. */
  readonly commit: string;
  /** The drill's settings, with the environment values in effect at `commit`. */
  readonly settings: DrillSettings;
  readonly machine: DrillHostInfo;
  /** Whether the lab ran the real Convex backend when the drill began. @default false */
  readonly realConvex?: boolean;
  readonly runs: readonly DrillCaseRun[];
  readonly notRun: readonly SkippedRun[];
  /** Aborted runs that were restarted. Those not yet restarted are still in `runs`. @default none */
  readonly brokeOff?: readonly AbortedRun[];
  /**
   * Identifies the `runs` that were made before the drill resumed with another commit or other settings.
   * @default none
   */
  readonly earlier?: readonly ResultsReusedFromEarlierDrill[];
}

/** Returns whether a run completed and met all its expectations. */
export function hasRunPassed({ expectations, error }: DrillCaseRun): boolean {
  return error === null && expectations.length > 0 && expectations.every(({ held }) => held);
}
