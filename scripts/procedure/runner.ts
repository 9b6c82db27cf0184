/** Runs the steps of every procedure, such as a restore, a rotation or the cutover. */
import { CommandInterrupted } from "../command/errors";
import { withInterruptSignal } from "../command/interrupt";
import { settleAll } from "../../runtime/shared/settle";
import type { StepJournal } from "./journal";
import { withLocks, type ProcedureLockOptions, type WithLocksCallbackContext } from "./lock-lifetime";
import type { StepReporter } from "./reporter";
import type { PlannedDowntime, RunnableProcedureStep, ProcedureStepSequence } from "./step";
import { currentWriteGuard } from "../command/write-guard";

/**
 * A procedure's steps, locks and hooks. All hooks run under the locks, and stop the procedure by throwing. Their `step`
 * argument is the step's id.
 */
export interface Procedure<Result = unknown> extends ProcedureLockOptions {
  readonly steps: ProcedureStepSequence<Result>;
  readonly journal?: StepJournal<Result>;
  /** Runs before the step is recorded as begun. */
  readonly beforeStep?: (step: string, scope: WithLocksCallbackContext) => Promise<void>;
  /** Runs after the step's result is recorded. */
  readonly afterStep?: (step: string, result: Result) => Promise<void>;
  /**
   * Cleans up after a failed or interrupted step, unless the Consul lock was revoked. May throw a more helpful error.
   */
  readonly onFailure?: (step: string, error: Error) => void | Promise<void>;
  readonly onSuccess?: (scope: WithLocksCallbackContext) => Promise<void>;
  /** Error message to use if the procedure is interrupted between two steps. @default "interrupted" */
  readonly interruptMessage?: string;
}

interface ProcedureRunOptions {
  readonly signal?: AbortSignal;
  /**
   * For a command that passes no AbortSignal: makes the runner trap Ctrl-C while the steps run, and print a notice with
   * this function.
   */
  readonly trapInterrupt?: (notice: string) => void;
  /** Displays the steps' progress. @default the steps print their own output */
  readonly reporter?: StepReporter;
}

export interface StepTiming {
  readonly title: string;
  readonly seconds: number;
}

/**
 * Runs a procedure's steps under its locks.
 * @returns the timings of the steps that ran, in order of completion
 * @throws Interrupted between two steps, or the error of a step or hook
 */
export function runProcedure<Result>(
  procedure: Procedure<Result>,
  { signal, trapInterrupt, reporter }: ProcedureRunOptions = {},
): Promise<StepTiming[]> {
  const run = (scope: WithLocksCallbackContext): Promise<StepTiming[]> => {
    if (!trapInterrupt) return runSteps(procedure, scope, scope.signal, reporter);
    return withInterruptSignal(
      (trapped) => runSteps(procedure, scope, AbortSignal.any([scope.signal, trapped]), reporter),
      () => trapInterrupt("interrupted: finishing the current step"),
    );
  };
  return withLocks(procedure, run, signal).finally(() => reporter?.close?.());
}

async function runSteps<Result>(
  procedure: Procedure<Result>,
  scope: WithLocksCallbackContext,
  signal: AbortSignal,
  reporter: StepReporter | undefined,
): Promise<StepTiming[]> {
  const { journal } = procedure;
  const timings: StepTiming[] = [];
  let downtime: PlannedDowntime | undefined;
  await runSequence(procedure.steps);
  await currentWriteGuard()?.check();
  await procedure.onSuccess?.(scope);
  return timings;

  async function runSequence(steps: ProcedureStepSequence<Result>): Promise<void> {
    for (const step of steps) {
      if (typeof step === "function") await runSequence(await step());
      else if ("parallel" in step) await settleAll(step.parallel.map(runSequence));
      else await runStep(step, step.id ?? step.title);
    }
  }

  async function runStep(step: RunnableProcedureStep<Result>, id: string): Promise<void> {
    if (journal?.isDone?.(id)) return;
    await currentWriteGuard()?.check();
    try {
      if (signal.aborted && !step.uninterruptible) throw new CommandInterrupted(procedure.interruptMessage);
      await procedure.beforeStep?.(id, scope);
      const result = await runAndRecord(step, id);
      await procedure.afterStep?.(id, result);
    } catch (error) {
      await currentWriteGuard()?.check();
      await procedure.onFailure?.(id, toError(error));
      throw error;
    }
  }

  async function runAndRecord(step: RunnableProcedureStep<Result>, id: string): Promise<Result> {
    const display = (step.hidden ? undefined : reporter?.start(step)) ?? {};
    const { report = () => undefined, advance = () => undefined } = display;
    await declareDowntime(step.downtime);
    await journal?.recordStart(id);
    const began = Date.now();
    let result: Result;
    try {
      result = await step.run({ ...scope, signal, report, advance });
    } catch (error) {
      await journal?.recordFailure?.(id, toError(error));
      display.failed?.(toError(error));
      throw error;
    }
    const seconds = (Date.now() - began) / 1_000;
    await journal?.recordResult(id, result);
    timings.push({ title: step.title, seconds });
    display.done?.(typeof result === "string" ? result : undefined, seconds);
    return result;
  }

  /**
   * Records the next step's planned downtime in the procedure's Consul lock (claim), or clears it if the step has none.
   * One step's downtime directly replaces the previous step's, so there is no gap between them.
   */
  async function declareDowntime(next: PlannedDowntime | undefined): Promise<void> {
    if (!next) await scope.claim?.endDowntime();
    else if (next !== downtime) await scope.claim?.beginDowntime(next.reason, next.atMost);
    downtime = next;
  }
}

/** Converts a thrown value to an Error. Avoids `instanceof`, which fails for an error from another realm. */
const toError = (thrown: unknown): Error =>
  typeof thrown === "object" && thrown !== null && "message" in thrown ? (thrown as Error) : new Error(String(thrown));
