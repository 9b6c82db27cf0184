/** What a step of the cutover is. Each may be performed again after it broke off anywhere: it looks first, and changes what is not so yet. */
import type { Duration } from "../../../contracts/units";
import type { Outcome } from "../../command/outcome";
import type { DowntimeClaim } from "../downtime";
import type { Facts } from "./entry";
import type { StepText } from "../../procedure/step";

/** check: looks alone, and is looked at again whenever a step after it is still to be done. change: makes something so, and proves it. */
export type StepKind = "check" | "change";

export type StepOutcome = Outcome & { readonly facts?: Facts };

/** Marks the outcome of a change step that changed nothing, so that it leaves no claim. */
export const markUnchanged = (outcome: Outcome): StepOutcome => ({ ...outcome, facts: { unchanged: true } });

export interface Step<World, Id extends string = string> extends StepText {
  readonly id: Id;
  readonly kind: StepKind;
  /** Whether an operator may go on after "inconclusive". @default false: what it proves is what the steps after it rely on */
  readonly acceptable?: boolean;
  /** For how long the step may have the worker stopped on purpose. @default the worker should run, and the guardian pages if not */
  readonly downtime?: Duration;
  /** The step only returns legacy to its normal state, so by itself it leaves nothing half done. @default false */
  readonly restoresLegacy?: boolean;
  perform(context: StepContext<World>): Promise<StepOutcome>;
}

export interface StepContext<World> {
  readonly world: World;
  /** For a step that declares its own downtime. */
  readonly claim?: DowntimeClaim;
  /** The newest facts of another step; undefined when it never ended. */
  fact(step: string): Facts | undefined;
  /** One line for the operator. */
  say(line: string): void;
  readonly signal: AbortSignal;
}
