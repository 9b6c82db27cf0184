/**
 * The interface of a cutover step. Steps are idempotent: each inspects the current state and changes only what is still
 * needed, so it can be rerun after an interruption at any point.
 */
import type { Duration } from "../../contracts/units";
import type { CheckOutcome } from "../../scripts/command/outcome";
import type { PlannedDowntimeAnnouncer } from "../downtime";
import type { CutoverStepLedgerData } from "./ledger-entry";

/** Operator-facing description of a step, shared by error messages, `gvfx cutover status` and the runbooks. */
export interface StepRunbookText {
  readonly title: string;
  /** The output that an operator sees when the system is healthy. */
  readonly normal: string;
  /** Commands for a manual check. */
  readonly checkCommands: readonly string[];
  /**
   * Advice for a failure, which completes the sentence "Otherwise, ...".
   * @default the fix that the failed step prints is enough
   */
  readonly otherwise?: string;
}

/**
 * A "check" step is read-only, and a resumed run repeats it unless a later "change" step has started. A "change" step
 * modifies the system and verifies the result.
 */
export type StepKind = "check" | "change";

export type StepOutcome = CheckOutcome & { readonly facts?: CutoverStepLedgerData };

/**
 * Marks a step's outcome as having changed nothing. A cutover that stops after only such steps is not half done, so it
 * releases its lock in Consul.
 */
export const markStepAsHavingChangedNothing = (outcome: CheckOutcome): StepOutcome => ({
  ...outcome,
  facts: { unchanged: true },
});

export interface CutoverStepDefinition<Clients, Id extends string = string> extends StepRunbookText {
  readonly id: Id;
  readonly kind: StepKind;
  /**
   * Whether an operator may override an inconclusive verdict with `--accept`.
   * @default false, because later steps rely on what the step verifies
   */
  readonly acceptable?: boolean;
  /**
   * Maximum time for which the step may deliberately keep the trading worker stopped.
   * @default none: any worker downtime alerts the operator
   */
  readonly downtime?: Duration;
  /**
   * Whether the step only returns legacy to its normal state, and so cannot by itself leave a cutover half done.
   * @default false
   */
  readonly restoresLegacy?: boolean;
  /**
   * Whether the step's change is independent of the handover. A resumed cutover runs such a step until it has passed,
   * wherever it resumes, and a finished one repeats it.
   * @default false
   */
  readonly upkeep?: boolean;
  /**
   * Returns the changes that the plan lists below the step. Changes nothing.
   * @default the title says it all
   */
  readonly preview?: (clients: () => Clients) => Promise<readonly string[]>;
  perform(context: CutoverStepContext<Clients>): Promise<StepOutcome>;
}

export interface CutoverStepContext<Clients> {
  readonly clients: Clients;
  /**
   * The cutover's lock in Consul. A step records planned worker downtime on it, so that the guardian (the monitoring
   * job) raises no alert.
   */
  readonly claim?: PlannedDowntimeAnnouncer;
  /** Returns the values that a step last recorded in the ledger, or undefined if it has no result yet. */
  fact(step: string): CutoverStepLedgerData | undefined;
  /** Prints a progress line for the operator. */
  say(line: string): void;
  readonly signal: AbortSignal;
}
