/** A step of a procedure. */
import type { Duration } from "../../contracts/units";
import type { WithLocksCallbackContext } from "./lock-lifetime";

export interface RunnableProcedureStep<Result = unknown> {
  readonly title: string;
  /** Names the step in the journal and to hooks. @default the title */
  readonly id?: string;
  /** Whether the step starts even after an interrupt, because stopping before it would be unsafe. @default false */
  readonly uninterruptible?: boolean;
  /**
   * Planned downtime during the step. Consecutive steps that share one `PlannedDowntime` object share its time limit.
   * @default none: the operator is alerted if the worker stops
   */
  readonly downtime?: PlannedDowntime;
  /**
   * Amount of work at which the step's progress is complete, in the unit passed to `StepContext.advance`.
   * @default unknown
   */
  readonly total?: number;
  /** Whether to omit the step from the progress display. @default false */
  readonly hidden?: boolean;
  /** Performs the step. A string result is displayed next to the title. */
  run(context: StepContext): Promise<Result>;
}

/**
 * A sequence whose items are steps, groups of parallel branches, or functions that plan further steps when they are
 * reached.
 */
export type ProcedureStepSequence<Result = unknown> = readonly (
  | RunnableProcedureStep<Result>
  | { readonly parallel: readonly ProcedureStepSequence<Result>[] }
  | (() => ProcedureStepSequence<Result> | Promise<ProcedureStepSequence<Result>>)
)[];

/** A planned stop of the worker or the data plane. */
export interface PlannedDowntime {
  readonly reason: string;
  readonly atMost: Duration;
}

export interface StepContext extends WithLocksCallbackContext {
  /** Displays what the step is doing now. */
  readonly report: (line: string) => void;
  readonly advance: (count: number) => void;
}
