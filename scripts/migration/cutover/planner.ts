/**
 * From the environment, the evidence and the ledger to a plan. Pure, and apart from
 * what performs it: a plan can be read, kept and compared before anything happens.
 */
import { headOf, sha256, type Direction, type Entry, type Plan } from "./entry";
import { replayLedger, type LedgerState } from "./state";
import type { StepKind } from "./step";

export interface PlannedStep {
  readonly id: string;
  readonly kind: StepKind;
}

/** The steps that there are, in order. */
export type StepOrder = Readonly<Record<Direction, readonly PlannedStep[]>>;

export interface Evidence {
  /** Verdict of the gate "data-move". "none": nobody recorded one. */
  readonly dataMove: string;
}

export interface PlanInputs {
  readonly environment: string;
  /** What the environment says of a cutover; another value makes another plan. */
  readonly settings: unknown;
  /** Legacy is gone for good (legacy.retired). */
  readonly retired: boolean;
  readonly evidence: Evidence;
  readonly entries: readonly Entry[];
  readonly direction: Direction;
  /** With a roll-back: also the data. */
  readonly data?: boolean;
  /** The worker or the traffic is at the other side, whatever the ledger says: a finished procedure is planned again. */
  readonly reverted?: boolean;
  /** ISO time. */
  readonly now: string;
  readonly order: StepOrder;
  readonly commands: {
    readonly run: string;
    readonly rollBack: string;
    readonly status: string;
    readonly move: string;
  };
}

/** Each says what, why and how to go on. */
export type Planned =
  | { readonly plan: Plan; /** Steps that are not looked at again. */ readonly done: readonly string[] }
  | {
      readonly problems: readonly string[];
      /** It is at its end already, and nothing else stands in the way: a run that was killed after its last step finds this. */ readonly atItsEnd: boolean;
    };

/** A step of a roll-back that only a roll-back with its data has. */
export const DATA_BACK = "data-back";

export function planCutover(inputs: PlanInputs): Planned {
  const { environment, settings, entries, direction, now, order } = inputs;
  const state = replayLedger(entries);
  const goesOn = state.plan?.direction === direction && !state.finished;
  // Asked for once, the data goes back also when the command that goes on does not say so again.
  const data = inputs.data === true || (goesOn && state.plan?.data === true);
  const problems = problemsOf(inputs, state);
  if (problems.length > 0) return { problems, atItsEnd: problems.length === 1 && isAtItsEnd(inputs, state) };
  const all = order[direction].filter(({ id }) => id !== DATA_BACK || data);
  const steps = goesOn ? remaining(all, state) : all;
  const plan = {
    parent: headOf(entries).hash,
    environment,
    direction,
    data,
    madeAt: now,
    settings: sha256(settings),
    steps: steps.map(({ id }) => id),
  };
  return {
    plan: { ...plan, hash: sha256(plan) },
    done: all.filter((step) => !steps.includes(step)).map(({ id }) => id),
  };
}

function isAtItsEnd({ direction, reverted }: PlanInputs, { plan, finished, begunForward }: LedgerState): boolean {
  return !reverted && plan?.direction === direction && finished && (direction === "forward" || begunForward.size === 0);
}

function problemsOf(inputs: PlanInputs, state: LedgerState): string[] {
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
    if (isAtItsEnd(inputs, state))
      problems.push(`the cutover is already done; for details: ${commands.status}; to roll back: ${commands.rollBack}`);
    if (evidence.dataMove !== "pass")
      problems.push(
        `the gate "data-move" has ${evidence.dataMove === "none" ? "no verdict" : `the verdict "${evidence.dataMove}"`}, ` +
          `so legacy and Nomad may use different Convex instances, and a cutover would lose rows. Fix: move the data first: ${commands.move}`,
      );
  } else {
    if (!plan) problems.push(`no cutover has started, so there is nothing to roll back: ${commands.status}`);
    // Legacy's data may be asked back later, and an earlier version may have left it where it was.
    else if (isAtItsEnd(inputs, state) && !(data && evidence.dataMove === "pass"))
      problems.push(
        `the rollback is already done; for details: ${commands.status}; to cut over again: ${commands.run}`,
      );
  }
  if (retired)
    problems.push(
      `legacy is retired (legacy.retired), so neither cutover nor rollback is possible. Fix: if its host still exists, set legacy.retired = false and deploy cutover first`,
    );
  return problems;
}

/**
 * What is after the last change that was made, the checks too: what was seen hours ago proves nothing now. And the first step, which
 * looks whether anything can be done at all. A change in the middle of which a run was killed is done again, and what was looked at
 * before it is not: with the legacy worker half stopped, nobody writes the rows that a check would wait for.
 */
function remaining(all: readonly PlannedStep[], { passed, midway }: LedgerState): readonly PlannedStep[] {
  const lastChange = all.findLastIndex(({ id, kind }) => kind === "change" && passed.has(id));
  const begunChange = all.findLastIndex(({ id, kind }) => kind === "change" && midway.has(id));
  const from = Math.max(lastChange + 1, begunChange);
  return all.filter((_, index) => index >= from || index === 0);
}
