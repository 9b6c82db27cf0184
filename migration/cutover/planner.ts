/**
 * Computes a cutover plan from the environment, the data move's verdict and the ledger. Planning performs no I/O and is
 * separate from execution, so a plan can be reviewed, saved and compared before anything changes.
 */
import { findLedgerHead, hashJson, type CutoverDirection, type LedgerEntry, type CutoverPlan } from "./ledger-entry";
import { replayLedger, type LedgerState } from "./state";
import type { StepKind } from "./step";

interface PlannedStep {
  readonly id: string;
  readonly kind: StepKind;
  readonly upkeep?: boolean;
}

/** All steps of the cutover and of the rollback, each in execution order. */
export type CutoverAndRollbackStepOrder = Readonly<Record<CutoverDirection, readonly PlannedStep[]>>;

interface GateVerdicts {
  /** Verdict that `gvfx data move` recorded in Consul, or "none" if there is none. */
  readonly dataMove: string;
}

export interface PlanInputs {
  readonly environment: string;
  /** The environment's cutover settings. They are hashed into the plan, so changing one yields a different plan. */
  readonly settings: unknown;
  /** Whether legacy is retired (`legacy.retired`). */
  readonly retired: boolean;
  readonly evidence: GateVerdicts;
  readonly entries: readonly LedgerEntry[];
  readonly direction: CutoverDirection;
  /** Whether a rollback also undoes the data move. */
  readonly data?: boolean;
  /**
   * Whether the worker or the traffic has been switched back outside `gvfx cutover`, so that its event log does not
   * show it. If so, a finished cutover or rollback may be planned again.
   */
  readonly reverted?: boolean;
  /** The current time, as an ISO 8601 timestamp. */
  readonly now: string;
  readonly order: CutoverAndRollbackStepOrder;
  readonly commands: {
    readonly run: string;
    readonly rollBack: string;
    readonly status: string;
    readonly move: string;
  };
}

/** A plan, or the problems that prevent one. Each problem states what is wrong, why it matters and how to fix it. */
export type PlanResult =
  | {
      readonly plan: CutoverPlan;
      /** Ids of completed steps, which the plan skips. */ readonly done: readonly string[];
    }
  | {
      readonly problems: readonly string[];
      /**
       * Whether no plan can be made solely because the cutover or rollback has already finished, as when a run was
       * killed after its last step.
       */
      readonly atItsEnd: boolean;
    };

/** Id of the step that undoes the data move. Only a rollback with `--data` includes it. */
export const UNDO_DATA_MOVE_STEP = "data-back";

export function planCutover(inputs: PlanInputs): PlanResult {
  const { environment, settings, entries, direction, now, order } = inputs;
  const state = replayLedger(entries);
  const isResuming = state.plan?.direction === direction && !state.finished;
  // A rollback that was started with `--data` keeps that option when it is resumed without the flag.
  const data = inputs.data === true || (isResuming && state.plan?.data === true);
  const problems = findPlanProblems(inputs, state);
  if (problems.length > 0) return { problems, atItsEnd: problems.length === 1 && isAlreadyFinished(inputs, state) };
  const all = order[direction].filter(({ id }) => id !== UNDO_DATA_MOVE_STEP || data);
  const steps = isResuming ? remainingSteps(all, state) : all;
  const plan = {
    parent: findLedgerHead(entries).hash,
    environment,
    direction,
    data,
    madeAt: now,
    settings: hashJson(settings),
    steps: steps.map(({ id }) => id),
  };
  return {
    plan: { ...plan, hash: hashJson(plan) },
    done: all.filter((step) => !steps.includes(step)).map(({ id }) => id),
  };
}

function isAlreadyFinished(
  { direction, reverted }: PlanInputs,
  { plan, finished, startedForwardSteps: begunForward }: LedgerState,
): boolean {
  return !reverted && plan?.direction === direction && finished && (direction === "forward" || begunForward.size === 0);
}

function findPlanProblems(inputs: PlanInputs, state: LedgerState): string[] {
  const { environment, retired, evidence, direction, data, commands } = inputs;
  const { plan, finished } = state;
  const problems: string[] = [];
  if (plan && plan.environment !== environment)
    problems.push(
      `the ledger belongs to the environment "${plan.environment}", not "${environment}": ` +
        `two environments share a Nomad namespace. Fix: correct nomad.namespace or GVFX_ENV`,
    );
  if (direction === "forward") {
    if (plan?.direction === "roll-back" && !finished)
      problems.push(
        `a rollback is unfinished, and a cutover would conflict with it. Fix: finish it: ${commands.rollBack}`,
      );
    if (isAlreadyFinished(inputs, state))
      problems.push(`the cutover is already done; for details: ${commands.status}; to roll back: ${commands.rollBack}`);
    if (evidence.dataMove !== "pass")
      problems.push(
        `the data move has not passed: its check (data-move) has ${evidence.dataMove === "none" ? "no verdict" : `the verdict "${evidence.dataMove}"`}, ` +
          `so legacy and Nomad may use different Convex instances, and a cutover would lose rows. Fix: move the data first: ${commands.move}`,
      );
  } else {
    if (!plan) problems.push(`no cutover has started, so there is nothing to roll back: ${commands.status}`);
    // A finished rollback may be repeated with `--data`: the operator may want the data move undone later, and an
    // earlier release may have skipped that step.
    else if (isAlreadyFinished(inputs, state) && !(data && evidence.dataMove === "pass"))
      problems.push(
        `the rollback is already done; for details: ${commands.status}; to cut over again: ${commands.run}`,
      );
  }
  if (retired)
    problems.push(
      `legacy is retired (legacy.retired), so neither cutover nor rollback is possible. Fix: if its host still exists, remove legacy.retired and deploy every stack first`,
    );
  return problems;
}

/**
 * Returns the steps that a resumed cutover or rollback must run: its first step (for a cutover, the preflight), and
 * every step after the last completed step that changes the system. Read-only checks are repeated, because their
 * results may be hours old. If a changing step was interrupted, the checks before it are skipped, because they expect
 * new rows from the legacy worker, which may already be stopped. An upkeep step does not move that point, and runs
 * until it has passed, because the ledger may come from a release without it.
 */
function remainingSteps(
  all: readonly PlannedStep[],
  { passed, interrupted: midway }: LedgerState,
): readonly PlannedStep[] {
  const findLastChange = (ids: ReadonlySet<string>): number =>
    all.findLastIndex(({ id, kind, upkeep }) => kind === "change" && !upkeep && ids.has(id));
  const [lastChange, begunChange] = [findLastChange(passed), findLastChange(midway)];
  const from = Math.max(lastChange + 1, begunChange);
  return all.filter(({ id, upkeep }, index) => index >= from || index === 0 || (upkeep && !passed.has(id)));
}
