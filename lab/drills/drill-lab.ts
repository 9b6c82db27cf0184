/** The interface through which the drill runner uses a lab. Tests provide a fake. */
import type { Duration } from "../../contracts/units";
import type { CasePreconditions, CaseStep } from "./case";
import type {
  ExchangeConnection,
  DuplicateWorkCounts,
  DrillEventKind,
  LeaseStateTransition,
  WorkerJobVariant,
  WorkerRunningInterval,
} from "./result";

/** A worker that wrote a heartbeat tick recently enough to count as running (`MAX_WORKER_HEARTBEAT_AGE_MS`). */
export interface RunningWorker {
  readonly policy: WorkerJobVariant;
  readonly instance: string;
  readonly node: string;
}

/** Records a timeline event at the current time. */
export type TimelineEventRecorder = (kind: DrillEventKind, what: string) => void;

/** The data recorded while a case ran. */
export interface DrillCaseEvidence {
  readonly stretches: readonly WorkerRunningInterval[];
  readonly connections: readonly ExchangeConnection[];
  readonly phases: readonly LeaseStateTransition[];
  readonly duplicates: DuplicateWorkCounts;
  /** Times at which orders from the platform's workers reached the exchange's test double. */
  readonly workerOrders: readonly number[];
  /**
   * Upper bound on how long two of the platform's workers ran at once between the previous drill run (or the drill's
   * start) and this run.
   */
  readonly overlapBeforeMs: number;
  /**
   * Number of market data ingestion runs recorded by the last worker to hold the lease. It is 0 if a previous worker's
   * stale ingestion run blocks new ones.
   */
  readonly lastWorkerRuns: number;
}

export interface ActiveDrillCaseRecording {
  /** When the recording of the drill case began. */
  readonly from: number;
  /**
   * Stops recording the drill case, and collects its evidence up to the time `to`.
   * @throws Error if an evidence source does not respond, which makes the run inconclusive
   */
  readonly end: (to: number) => Promise<DrillCaseEvidence>;
  /** Ends the observation without collecting evidence. */
  readonly abandon: () => Promise<void>;
}

/** The result of injecting a fault or performing an operator action. */
export interface DrillStepResult {
  /** Nomad's error message, if it rejected the request. */
  readonly refused?: string;
  /**
   * Verifies that the fault took effect, just before it is reverted.
   * @throws Error if it did not
   */
  readonly confirm?: () => Promise<void>;
  /** Reverts the injected fault or operator action, if it stays in effect until it is reverted. */
  readonly heal?: () => Promise<void>;
}

export interface DrillLab {
  /** Returns the current time in milliseconds, on the monotonic clock that the workers' timestamps use. */
  readonly now: () => number;
  /** Sleeps for the given time. @throws Interrupted when the drill is aborted */
  readonly wait: (time: Duration) => Promise<void>;
  /**
   * Returns the platform's health problems and unfinished operations. The drill's plain (lease-less) worker job is
   * ignored.
   */
  readonly problems: () => Promise<readonly string[]>;
  readonly running: (policy: WorkerJobVariant) => readonly RunningWorker[];
  /**
   * Establishes a case's preconditions: a healthy lab, both worker jobs (with and without a lease) on one node, and the
   * required Nomad leader.
   * @throws Error after a timeout
   */
  readonly arrange: (given: CasePreconditions) => Promise<void>;
  /** Begins to record the stream of test orders and the workers' heartbeat ticks. */
  readonly observe: () => Promise<ActiveDrillCaseRecording>;
  /** Injects a fault or performs an operator action. */
  readonly perform: (
    step: Exclude<CaseStep, { readonly wait: Duration }>,
    mark: TimelineEventRecorder,
  ) => Promise<DrillStepResult>;
  /** Undoes every fault that is left, even after an error. */
  readonly healAll: () => Promise<void>;
  /** Reverts the persistent changes to the lab that a drill case's setup (`arrange`) or operator actions made. */
  readonly restore: () => Promise<void>;
}
