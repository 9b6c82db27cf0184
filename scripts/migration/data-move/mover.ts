/**
 * Performs a move step by step, and undoes it. The journal and the machines hold
 * the state: a move may be killed at any point and resumed. A step that broke off
 * is begun anew; one that is done is not.
 */
import { join } from "node:path";
import type { Duration } from "../../../contracts/units";
import type { Progress } from "../../command/progress";
import type { HeldClaim } from "../../procedure/claims";
import { declareDowntime } from "../downtime";
import { downtimeOf } from "./downtime";
import type { Facts } from "./facts";
import type { Entry, Journal } from "./journal";
import { PLAN } from "./plan";
import { HALTED_BY_HAND, haltAgain } from "./steps/freeze";
import { hasWhatWasKept, ownedByLegacy } from "./steps/source";
import { Refused, RefusedUnchanged, type MoveSettings, type Step, type StepContext, type StepTime } from "./step";
import type { KillSwitch, World } from "./world";

/** The journal's name for the first step of an undo after a thaw. */
export const HALT_AGAIN = "halt-again";

export type MoveState = "open" | "undoing" | "undone" | "finished";

export interface MoveSituation {
  readonly state: MoveState;
  readonly done: ReadonlyMap<string, unknown>;
  readonly begun: ReadonlySet<string>;
  /** Steps whose undo is done. */
  readonly undone: ReadonlySet<string>;
  /** The undo leaves the contents of the platform's databases in place. */
  readonly left: boolean;
  /** An emergency stop that the undo has found in the platform's Convex. */
  readonly stopSince: KillSwitch | undefined;
  readonly times: readonly StepTime[];
  /** The last failure, unless something was done since. */
  readonly failure: { readonly step: string; readonly message: string } | undefined;
}

export function situationOf(entries: readonly Entry[]): MoveSituation {
  const done = new Map<string, unknown>();
  const begun = new Map<string, string>();
  const doneAt = new Map<string, string>();
  const undone = new Set<string>();
  let left = false;
  let stopSince: KillSwitch | undefined;
  let state: MoveState = "open";
  let failure: MoveSituation["failure"];
  for (const entry of entries) {
    switch (entry.event) {
      case "begin":
        if (!begun.has(entry.step)) begun.set(entry.step, entry.at);
        break;
      case "done":
        done.set(entry.step, entry.facts);
        doneAt.set(entry.step, entry.at);
        failure = undefined;
        break;
      case "failed":
      case "undo-failed":
        failure = { step: entry.step, message: entry.message };
        break;
      case "undo":
        state = "undoing";
        failure = undefined;
        break;
      case "undo-done":
        undone.add(entry.step);
        left ||= entry.left === true;
        stopSince ??= entry.killSwitch;
        failure = undefined;
        break;
      case "undone":
        // The failure is kept: it says why a move was refused before anything was changed.
        state = "undone";
        break;
      case "finished":
        state = "finished";
        failure = undefined;
    }
  }
  return {
    state,
    done,
    begun: new Set(begun.keys()),
    undone,
    left,
    stopSince,
    failure,
    times: [...begun].map(([step, began]) => ({ step, began, done: doneAt.get(step) })),
  };
}

/** Legacy's processes may have written into the new Convex. */
export function thawBegan({ begun }: Pick<MoveSituation, "begun">): boolean {
  return PLAN.some(({ id, phase }) => phase === "thaw" && begun.has(id));
}

export interface MoverOptions {
  readonly world: World;
  readonly settings: MoveSettings;
  readonly journal: Journal;
  /** The move's own folder. */
  readonly folder: string;
  readonly progress: Progress;
  readonly say: (line: string) => void;
  readonly signal: AbortSignal;
  /** @default that of production */
  readonly plan?: readonly Step[];
}

/** @throws Error of the step that failed, which the journal has too */
export async function performMove(options: MoverOptions): Promise<void> {
  const { journal, plan = PLAN, say, signal } = options;
  const claim = new MoveClaim(options);
  const steps = async (): Promise<void> => {
    for (const [index, step] of plan.entries()) {
      // A move that has changed nothing kept no claim, so its preflight may be out of date.
      const repeats = step.id === "preflight" && hasOnlyRead(situationOf(journal.entries()));
      if (situationOf(journal.entries()).done.has(step.id) && !repeats) continue;
      signal.throwIfAborted();
      if (step.id !== "preflight") await claim.hold();
      await claim.declareDowntime(step.id, downtimeOf(step, contextOf(options)));
      journal.append({ event: "begin", step: step.id });
      say(`${index + 1}/${plan.length} ${step.title}`);
      let facts: unknown;
      try {
        facts = await step.run(contextOf(options));
        if (step.id === "preflight") {
          // The first look reported problems with Consul beside all others. The second one counts: the claim keeps others from changing anything.
          await claim.hold();
          facts = await step.run(contextOf(options));
        }
      } catch (error) {
        journal.append({ event: "failed", step: step.id, message: (error as Error).message });
        // Nothing was changed, so there is nothing to take up: the next command begins a new move.
        if (isRefused(situationOf(journal.entries()))) journal.append({ event: "undone" });
        throw error;
      }
      journal.append({ event: "done", step: step.id, facts });
    }
  };
  await claim.during(steps);
  journal.append({ event: "finished" });
}

/** Whether no step but the first look was begun. */
export const isRefused = ({ begun }: Pick<MoveSituation, "begun">): boolean =>
  [...begun].every((step) => step === "preflight");

const hasOnlyRead = ({ begun }: MoveSituation): boolean => PLAN.every(({ id, readOnly }) => readOnly || !begun.has(id));

/** Whether the move, or the undo of a finished move, may have changed something and has not ended. */
export function isMoveHalfDone(entries: readonly Entry[]): boolean {
  const situation = situationOf(entries);
  if (situation.state === "undone" || hasOnlyRead(situation)) return false;
  if (!entries.some(({ event }) => event === "finished")) return true;
  const attempts = entries.filter(({ event }) => event === "undo-begin");
  return attempts.length > entries.filter((entry) => entry.event === "undo-failed" && entry.unchanged).length;
}

/** The journal is on this machine only. A claim keeps other machines away until the move is over. */
class MoveClaim {
  private held: HeldClaim | undefined;
  constructor(private readonly options: MoverOptions) {}

  /** @throws UserError while something else changes who writes */
  async hold(): Promise<void> {
    const { world, journal } = this.options;
    this.held ??= await world.keys.hold(moveOf(journal));
    if (this.held.lost.aborted)
      throw new Refused([
        "this move's claim was removed from Consul, so another command may change who writes. Find out who removed it, and resume the move",
      ]);
  }

  declareDowntime(step: string, atMost: Duration | undefined): Promise<void> {
    return declareDowntime(this.held, step, atMost);
  }

  /** @param work all that is left to do */
  async during(work: () => Promise<void>): Promise<void> {
    try {
      await work();
      await this.hold();
    } catch (error) {
      await (isMoveHalfDone(this.options.journal.entries()) ? this.held?.suspend() : this.held?.release());
      throw error;
    }
    await this.held?.release();
  }
}

/**
 * Undoes every step that was begun, the last first. Slow steps that nobody waits for come at the end.
 * @param giveUpNewWrites go back also after the thaw: what was written into the new Convex since is kept in a file only
 * @param haltedByHand after the thaw: the operator states that trading is halted and no order is open, where the API cannot ensure it. @default false
 * @throws Refused after the thaw without `giveUpNewWrites`, while orders are open, and while Nomad's worker or API uses what would be replaced
 */
export async function undoMove(options: MoverOptions, giveUpNewWrites: boolean, haltedByHand = false): Promise<void> {
  const { journal, settings, world } = options;
  const situation = situationOf(journal.entries());
  if (thawBegan(situation) && !giveUpNewWrites && situation.state !== "undoing")
    throw new Refused([
      `the thaw has begun, so the legacy processes may have written into the platform's Convex, ` +
        `and going back would leave those rows behind. Take the move up instead (${settings.commands.resume}); ` +
        `or go back and give them up: ${settings.commands.undo} --give-up-new-writes`,
    ]);
  if (!thawBegan(situation) && haltedByHand)
    throw new Refused([
      `${HALTED_BY_HAND} is for an undo after the thaw; before it trading is halted by the move itself: ${settings.commands.undo}`,
    ]);
  await ownedByLegacy(world, settings);
  const claim = new MoveClaim(options);
  await claim.hold();
  await claim.during(() => takeBack(options, claim, situation, giveUpNewWrites, haltedByHand));
  journal.append({ event: "undone" });
}

async function takeBack(
  options: MoverOptions,
  claim: MoveClaim,
  situation: MoveSituation,
  giveUpNewWrites: boolean,
  haltedByHand: boolean,
): Promise<void> {
  const { journal, plan = PLAN, settings, world } = options;
  const halts = thawBegan(situation) && !situation.undone.has(HALT_AGAIN);
  // Nobody has written to legacy's own Convex since the freeze, so it can be checked before anything stops.
  if (halts) await hasWhatWasKept(contextOf(options));
  if (situation.state !== "undoing") journal.append({ event: "undo", gaveUpNewWrites: giveUpNewWrites });
  if (halts)
    await undoing(options, HALT_AGAIN, "Halt trading, and reconcile open orders", async () => ({
      killSwitch: await haltAgain(contextOf(options), haltedByHand),
    }));
  const begun = plan.filter(({ id }) => situation.begun.has(id)).reverse();
  for (const step of [
    ...begun.filter(({ undoneLate }) => !undoneLate),
    ...begun.filter(({ undoneLate }) => undoneLate),
  ]) {
    if (!step.undo || situationOf(journal.entries()).undone.has(step.id)) continue;
    await claim.declareDowntime(`undo ${step.id}`, step.undoneLate ? undefined : downtimeOf(step, contextOf(options)));
    await undoing(options, step.id, step.title, async () => {
      // Legacy runs again since the first look, and the worker may have been given away.
      if (step.undoneLate) await ownedByLegacy(world, settings);
      return (await step.undo?.(contextOf(options))) === "left" ? { left: true } : {};
    });
  }
}

/** One part of an undo, with its lines in the journal. @param work what it does, and what the journal keeps of it */
async function undoing(
  { journal, say, signal }: MoverOptions,
  step: string,
  title: string,
  work: () => Promise<{ readonly left?: true; readonly killSwitch?: KillSwitch }>,
): Promise<void> {
  signal.throwIfAborted();
  journal.append({ event: "undo-begin", step });
  say(`undo: ${title}`);
  let kept: Awaited<ReturnType<typeof work>>;
  try {
    kept = await work();
  } catch (error) {
    journal.append({
      event: "undo-failed",
      step,
      message: (error as Error).message,
      ...(error instanceof RefusedUnchanged && { unchanged: true }),
    });
    throw error;
  }
  journal.append({ event: "undo-done", step, ...kept });
}

function moveOf(journal: Journal): string {
  const [start] = journal.entries();
  if (start?.event !== "start")
    throw new Error("the journal does not begin with the start of a move, so nobody knows what it is of");
  return start.move;
}

function contextOf({ journal, world, settings, folder, progress, say, signal }: MoverOptions): StepContext {
  const [start] = journal.entries();
  if (start?.event !== "start")
    throw new Error("the journal does not begin with the start of a move, so nobody knows what it is of");
  const maybe = <K extends keyof Facts>(step: K): Facts[K] | undefined =>
    situationOf(journal.entries()).done.get(step) as Facts[K] | undefined;
  return {
    world,
    settings,
    environment: start.environment,
    move: start.move,
    options: start.options,
    maybe,
    fact: (step) => {
      if (!situationOf(journal.entries()).done.has(step))
        throw new Error(`the step "${step}" is not done, and a later one builds on it`);
      return maybe(step)!;
    },
    stopSince: () => situationOf(journal.entries()).stopSince,
    left: () => situationOf(journal.entries()).left,
    attempts: (step) => journal.entries().filter((entry) => entry.event === "begin" && entry.step === step).length,
    times: () => situationOf(journal.entries()).times,
    file: (name) => join(folder, name),
    progress,
    say: (line) => say(`     ${line}`),
    signal,
  };
}
