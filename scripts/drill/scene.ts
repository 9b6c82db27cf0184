/** What a drill needs of a lab. The runner uses nothing else of it, and tests give it a double. */
import type { Duration } from "../../contracts/units";
import type { Given, Step } from "./case";
import type { Connection, Duplicates, EventKind, LeasePhase, Policy, Stretch } from "./result";

/** A worker that ticked within the last half second. */
export interface Running {
  readonly policy: Policy;
  readonly instance: string;
  readonly node: string;
}

/** Notes an event of the case at this moment. */
export type Mark = (kind: EventKind, what: string) => void;

/** What was recorded while a case ran. */
export interface Evidence {
  readonly stretches: readonly Stretch[];
  readonly connections: readonly Connection[];
  readonly phases: readonly LeasePhase[];
  readonly duplicates: Duplicates;
  /** When orders of workers with a lease came to the exchange. */
  readonly workerOrders: readonly number[];
  /** Milliseconds at most for which two workers with a lease ran since the run before this one, or since the drill began. */
  readonly overlapBeforeMs: number;
  /** Ingestion runs of the leased worker that ran last. A stale run of another worker blocks them. */
  readonly lastWorkerRuns: number;
}

export interface Observation {
  /** When it began. */
  readonly from: number;
  /** Ends the observation, and collects the evidence until then. @throws Error when a source does not answer: then the case proves nothing */
  readonly end: (to: number) => Promise<Evidence>;
  /** Ends the observation without collecting evidence. */
  readonly abandon: () => Promise<void>;
}

/** A fault that has begun, or an act that was done. */
export interface Performed {
  /** What Nomad said when it refused. */
  readonly refused?: string;
  /** Called just before the heal. @throws Error when the fault took no effect, so the case proves nothing */
  readonly confirm?: () => Promise<void>;
  /** Undoes a fault or change that lasts. */
  readonly heal?: () => Promise<void>;
}

export interface Scene {
  /** Milliseconds on the clock of the workers' timestamps. */
  readonly now: () => number;
  /** @throws Interrupted when the drill is to end */
  readonly wait: (time: Duration) => Promise<void>;
  /** What is not well about the platform or its worker, and what is still under way; the plain policy's job is not looked at. */
  readonly problems: () => Promise<readonly string[]>;
  readonly running: (policy: Policy) => readonly Running[];
  /** Establishes the conditions of a case: all well, both workers on one node, the leader where it should be. @throws Error when it cannot in time */
  readonly arrange: (given: Given) => Promise<void>;
  /** Begins to record the order stream and the workers' ticks. */
  readonly observe: () => Promise<Observation>;
  /** Begins a fault or does an act. */
  readonly perform: (step: Exclude<Step, { readonly wait: Duration }>, mark: Mark) => Promise<Performed>;
  /** Undoes every fault that is left, even after an error. */
  readonly healAll: () => Promise<void>;
  /** Undoes what `arrange` or an act of this case changed for good. */
  readonly restore: () => Promise<void>;
}
