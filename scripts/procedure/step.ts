/** A step of a procedure. */
import type { Duration } from "../../contracts/units";
import type { LockScope } from "./lock-lifetime";

export interface Step<Result = unknown> {
  readonly title: string;
  /** Names the step in the journal and to hooks. @default the title */
  readonly id?: string;
  /** Begins even after an interrupt, because there is no safe stop before it. @default false */
  readonly uninterruptible?: boolean;
  /** Consecutive steps with the same object share one deadline. @default the worker should run, and the guardian pages if not */
  readonly downtime?: Downtime;
  /** Size of the work, in the unit of `advance`. @default unknown */
  readonly total?: number;
  /** Left out of the progress display. @default false */
  readonly hidden?: boolean;
  /** A string result is displayed beside the title. */
  run(context: StepContext): Promise<Result>;
}

/** A sequence of steps, of groups whose branches run at once, and of functions that plan steps when they are reached. */
export type Steps<Result = unknown> = readonly (
  Step<Result> | { readonly parallel: readonly Steps<Result>[] } | (() => Steps<Result> | Promise<Steps<Result>>)
)[];

/** A planned stop of the worker or the data plane. */
export interface Downtime {
  readonly reason: string;
  readonly atMost: Duration;
}

export interface StepContext extends LockScope {
  /** Displays what the step is doing now. */
  readonly report: (line: string) => void;
  readonly advance: (count: number) => void;
}

/** The operator's words for a step: error messages, `gvfx cutover status` and the runbooks all take them from here. */
export interface StepText {
  readonly title: string;
  /** What is true once it passed. */
  readonly proves: string;
  /** What an operator sees when the system is healthy. */
  readonly normal: string;
  /** Commands for a manual check. */
  readonly look: readonly string[];
  /** What to do when it does not pass, in order. */
  readonly otherwise: readonly string[];
}
