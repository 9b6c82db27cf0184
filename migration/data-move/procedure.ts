/**
 * Runs a data move or its undo with the procedure runner. All state is in the journal and on the machines, so both can
 * resume after being killed.
 */
import { join } from "node:path";
import type { TradingHalt } from "../../runtime/guardian/halt-record";
import { UserError } from "../../scripts/command/errors";
import type { ProgressReporter } from "../../scripts/command/progress";
import type { WithLocksCallbackContext } from "../../scripts/procedure/lock-lifetime";
import { createStepTitleReporter } from "../../scripts/procedure/reporter";
import { runProcedure, type Procedure } from "../../scripts/procedure/runner";
import type { RunnableProcedureStep as ProcedureStep, ProcedureStepSequence } from "../../scripts/procedure/step";
import { computeStepDowntimeAllowance } from "./downtime";
import type { DataMoveSizeAndDurations } from "./estimate";
import type { DataMoveStepResults } from "./facts";
import type { DataMoveJournal } from "./journal";
import { MOVE_STEPS } from "./plan";
import {
  KEEP_TRADING_HALTED_STEP_ID,
  HALT_TRADING_FOR_UNDO_STEP_ID,
  hasOnlyRunReadOnlySteps,
  isDataMoveOrUndoHalfDone,
  hasOnlyRunPreflight,
  replayJournal,
  hasLegacyRestartBegun,
} from "./state";
import { HALTED_BY_HAND_FLAG, haltTradingBeforeDataMoveUndo } from "./steps/kill-switch";
import { enableKillSwitchAfterUndo, recordTradingHaltAfterUndo } from "./steps/rewind-halt";
import { requireLegacyConvexUnchanged, requireLegacyOwnsWorkerAndTraffic } from "./steps/safety-checks";
import { createDataMoveRefusalError, type DataMoveSettings, type DataMoveStep, type DataMoveStepContext } from "./step";
import type { DataMoveClients } from "./clients";
import type { KillSwitchSetting } from "../systems/legacy-api";

export interface MoveRunOptions {
  readonly clients: DataMoveClients;
  readonly settings: DataMoveSettings;
  readonly journal: DataMoveJournal;
  /** The local folder for this move's journal and snapshots. */
  readonly folder: string;
  readonly progress: ProgressReporter;
  readonly say: (line: string) => void;
  /** @default none, so open positions stop the move */
  readonly consent?: DataMoveStepContext["consent"];
  readonly signal: AbortSignal;
  /**
   * Measurements from earlier moves, newest first.
   * @default none
   */
  readonly measurements?: readonly DataMoveSizeAndDurations[];
  /**
   * The steps to run. Tests replace them.
   * @default MOVE_STEPS
   */
  readonly plan?: readonly DataMoveStep[];
}

/**
 * Runs the steps of a data move that are not done yet.
 * @throws Error from the failed step, which is also recorded in the journal
 */
export async function performMove(options: MoveRunOptions): Promise<void> {
  const { journal, plan = MOVE_STEPS } = options;
  const context = createContext(options);
  const defineStep = (step: DataMoveStep, index: number): ProcedureStep => ({
    id: step.id,
    title: `${index + 1}/${plan.length} ${step.title}`,
    downtime: computeStepDowntimeAllowance(step, context, step.id),
    async run(scope) {
      if (step.id === "preflight") {
        // Run the preflight twice: before and after taking the move's lock in Consul. The first run reports an
        // unreachable Consul together with all other problems. The second is authoritative, because the lock excludes
        // concurrent changes.
        await step.run({ ...context, say: () => undefined });
        await requireClaim(scope);
      }
      return step.run(context);
    },
  });
  await runUnderClaim(options, context.move, {
    deferClaim: true,
    // Each step is defined lazily, because its allowed downtime depends on the trial export's duration.
    steps: plan.map((step, index) => () => [defineStep(step, index)]),
    async beforeStep(step, scope) {
      if (step !== "preflight") await requireClaim(scope);
    },
    journal: {
      isDone(step) {
        const journalState = replayJournal(journal.entries());
        // On a resume, repeat the preflight if only read-only steps have run so far. Such a move released its Consul
        // lock when it stopped, so other commands may have invalidated the preflight's results.
        return journalState.done.has(step) && !(step === "preflight" && hasOnlyRunReadOnlySteps(journalState));
      },
      recordStart: (step) => journal.append({ event: "begin", step }),
      recordResult: (step, facts) => journal.append({ event: "done", step, facts }),
      recordFailure(step, { message }) {
        journal.append({ event: "failed", step, message });
        // A move that failed in its preflight changed nothing, so mark it as undone: the next command then begins a new
        // move.
        if (hasOnlyRunPreflight(replayJournal(journal.entries()))) journal.append({ event: "undone" });
      },
    },
  });
  journal.append({ event: "finished" });
}

interface UndoResult {
  readonly left?: true;
  readonly killSwitch?: KillSwitchSetting;
  readonly halt?: TradingHalt;
}

/**
 * Undoes every started step of a data move in reverse order. Slow steps that legacy does not depend on are undone last.
 * @param giveUpNewWrites allows the undo even though the legacy app has already restarted on the platform's Convex; its
 * writes since then are kept only in a file, and trading stays halted
 * @param haltedByHand the operator confirms that trading is halted and no order is open. Needed if the app has
 * restarted and its API cannot halt trading. Defaults to false
 * @throws UserError if the app has restarted and `giveUpNewWrites` is false, if orders are open, or if Nomad's worker
 * or API uses the data that would be replaced
 */
export async function undoMove(options: MoveRunOptions, giveUpNewWrites: boolean, haltedByHand = false): Promise<void> {
  const { journal, plan = MOVE_STEPS, settings, clients } = options;
  const context = createContext(options);
  const journalState = replayJournal(journal.entries());
  await runUnderClaim<UndoResult>(options, context.move, {
    preconditions,
    steps: [planUndo],
    journal: {
      // Record the trading halt again on every resume, in case an operator ended it while the undo was interrupted.
      isDone: (step) => step !== KEEP_TRADING_HALTED_STEP_ID && journalState.undone.has(step),
      recordStart: (step) => journal.append({ event: "undo-begin", step }),
      recordResult: (step, result) => journal.append({ event: "undo-done", step, ...result }),
      recordFailure(step, error) {
        const unchanged = error instanceof UserError && error.options.unchanged;
        journal.append({ event: "undo-failed", step, message: error.message, ...(unchanged && { unchanged }) });
      },
    },
  });
  journal.append({ event: "undone" });

  async function preconditions(): Promise<void> {
    if (hasLegacyRestartBegun(journalState) && !giveUpNewWrites && journalState.state !== "undoing")
      throw createDataMoveRefusalError([
        `the move has begun to switch the legacy processes to the platform's Convex, so they may have written to it, ` +
          `and an undo would lose those rows. Fix: resume the move (${settings.commands.resume}); ` +
          `or undo it and discard them: ${settings.commands.undo} --give-up-new-writes`,
      ]);
    if (!hasLegacyRestartBegun(journalState) && haltedByHand)
      throw createDataMoveRefusalError([
        `${HALTED_BY_HAND_FLAG} applies only once the move has begun to switch the legacy processes to the platform's Convex; ` +
          `until then, the move itself handles the trading halt. Fix: ${settings.commands.undo}`,
      ]);
    await requireLegacyOwnsWorkerAndTraffic(clients, settings);
  }

  async function planUndo(): Promise<ProcedureStepSequence<UndoResult>> {
    const halts = hasLegacyRestartBegun(journalState) && !journalState.undone.has(HALT_TRADING_FOR_UNDO_STEP_ID);
    // Before stopping any process, verify that legacy's own Convex, which the undo switches back to, is unchanged since
    // the move exported it.
    if (halts) await requireLegacyConvexUnchanged(context);
    if (journalState.state !== "undoing") journal.append({ event: "undo", gaveUpNewWrites: giveUpNewWrites });
    const halt = {
      id: HALT_TRADING_FOR_UNDO_STEP_ID,
      title: "undo: Halt trading, and reconcile open orders",
      run: async () => ({ killSwitch: await haltTradingBeforeDataMoveUndo(context, haltedByHand) }),
    };
    const rewindsTrades = hasLegacyRestartBegun(journalState) && context.optionalFact("note-trading")?.killSwitch;
    const record = {
      id: KEEP_TRADING_HALTED_STEP_ID,
      title: "undo: Keep trading halted until it is resumed",
      run: recordHalt,
    };
    const begun = plan.filter((step) => step.undo && journalState.begun.has(step.id)).reverse();
    return [
      ...(halts ? [halt] : []),
      ...(rewindsTrades ? [record] : []),
      ...begun.filter(({ undoAfterRestart: undoneLate }) => !undoneLate).map(defineStep),
      ...begun.filter(({ undoAfterRestart: undoneLate }) => undoneLate).map(defineStep),
    ];
  }

  async function recordHalt(): Promise<UndoResult> {
    const halt = await recordTradingHaltAfterUndo(context);
    // If the "halt-trading" step has already been undone, enable the kill switch again: older gvfx versions turned it
    // off when undoing that step.
    if (journalState.undone.has("halt-trading")) await enableKillSwitchAfterUndo(context, halt);
    return { halt };
  }

  function defineStep(step: DataMoveStep): ProcedureStep<UndoResult> {
    return {
      id: step.id,
      title: `undo: ${step.title}`,
      downtime: step.undoAfterRestart ? undefined : computeStepDowntimeAllowance(step, context, `undo ${step.id}`),
      async run() {
        // Before a slow undo step, check again that the worker and the traffic are assigned to legacy. The legacy
        // processes are running again by then, so the worker may have been handed over to Nomad.
        if (step.undoAfterRestart) await requireLegacyOwnsWorkerAndTraffic(clients, settings);
        return (await step.undo?.(context)) === "left" ? { left: true } : {};
      },
    };
  }
}

/**
 * Runs a procedure while holding the move's lock (claim) in Consul. The journal is local, so only this lock keeps other
 * machines from running a conflicting command.
 */
async function runUnderClaim<Result>(
  { clients, journal, say, signal }: MoveRunOptions,
  move: string,
  procedure: Procedure<Result>,
): Promise<void> {
  await runProcedure(
    {
      ...procedure,
      claim: () => clients.keys.hold(move),
      onSuccess: requireClaim,
      endState: (failed) => ({ state: failed && isDataMoveOrUndoHalfDone(journal.entries()) ? "half-done" : "done" }),
      // Use the message of Node's AbortError, so that `--json` reports the same error whether the interrupt arrives
      // between steps or during one.
      interruptMessage: "This operation was aborted",
    },
    { signal, reporter: createStepTitleReporter(say) },
  );
}

/**
 * Takes the move's lock (claim) in Consul, or verifies that it is still held.
 * @throws UserError if another procedure conflicts, or the claim was lost
 */
async function requireClaim(scope: WithLocksCallbackContext): Promise<void> {
  if ((await scope.takeClaim())?.lost.aborted)
    throw createDataMoveRefusalError([
      "this move's claim was removed from Consul, so another command may change who writes. Find out who removed it, and resume the move",
    ]);
}

function createContext(options: MoveRunOptions): DataMoveStepContext {
  const { journal, clients, settings, folder, measurements, progress, say, signal } = options;
  const [start] = journal.entries();
  if (start?.event !== "start")
    throw new Error("the journal's first entry is not the start of a move, so the move cannot be identified");
  const maybe = <K extends keyof DataMoveStepResults>(step: K): DataMoveStepResults[K] | undefined =>
    replayJournal(journal.entries()).done.get(step) as DataMoveStepResults[K] | undefined;
  return {
    clients,
    settings,
    environment: start.environment,
    move: start.move,
    options: start.options,
    measurements,
    optionalFact: maybe,
    fact: (step) => {
      if (!replayJournal(journal.entries()).done.has(step))
        throw new Error(`the step "${step}" is not done, and a later one depends on it`);
      return maybe(step)!;
    },
    emergencyStop: () => replayJournal(journal.entries()).emergencyStop,
    rewindHalt: () => replayJournal(journal.entries()).rewindHalt,
    isTargetLeftInPlace: () => replayJournal(journal.entries()).targetLeftInPlace,
    attempts: (step) => journal.entries().filter((entry) => entry.event === "begin" && entry.step === step).length,
    times: () => replayJournal(journal.entries()).times,
    file: (name) => join(folder, name),
    progress,
    say: (line) => say(`     ${line}`),
    consent: options.consent ?? {},
    signal,
  };
}
