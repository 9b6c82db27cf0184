/** Executes a restore plan as a procedure. No running job is touched until the restored data is verified. */
import type { Duration } from "../../../contracts/units";
import { CommandInterrupted } from "../../command/errors";
import type { ProgressReporter } from "../../command/progress";
import type { ProcedureEndState, ProcedureLockOptions } from "../../procedure/lock-lifetime";
import { createProgressBarReporter } from "../../procedure/reporter";
import { runProcedure, type Procedure } from "../../procedure/runner";
import type { ProcedureStepSequence } from "../../procedure/step";
import { describeRestoreFailure, SHUTDOWN_STEPS_BEFORE_VOLUME_SWAP, listStepsToResumeTrading } from "./actions/advice";
import {
  formatAcceptDamageOption,
  type RestoredDataDefect,
  type RestoredDataDefectKind,
} from "../../../runtime/restore/damage";
import { performRecoveryStep, type RecoveryFindings } from "../../../runtime/restore/steps";
import type { DatabaseVerificationResult } from "../../../runtime/restore/database";
import type {
  RestoredFilesVerificationResult,
  BackupStreamVerificationResult,
} from "../../../runtime/restore/operations";
import type { RestoreOperations } from "./operations";
import { VerificationFailed } from "../../../runtime/restore/verification-failed";
import { inPlaceRestoreCommandLine, type RestorePlan, type RestoreStep } from "./types";

/**
 * Id of the claim (lock in Consul) that an in-place restore takes. All restores share one id, because there is only one
 * data plane to restore.
 */
export const RESTORE_CONSUL_LOCK_ID = "restore";
/**
 * End state of an unfinished restore that left no volume partly swapped. It permits a deploy of the data plane, but not
 * of the app, because that would start the worker.
 */
export const UNFINISHED_RESTORE_END_STATE: ProcedureEndState = { state: "half-done", deployable: ["data-plane"] };

export interface RestoreStepResult {
  readonly step: string;
  readonly seconds: number;
  /** Short summary of the step's result. */
  readonly note: string;
}

export interface RestoreResult {
  readonly outcome: "done" | "not-proven" | "failed" | "interrupted";
  readonly steps: readonly RestoreStepResult[];
  readonly files: RestoredFilesVerificationResult | undefined;
  readonly stream?: BackupStreamVerificationResult;
  readonly fingerprint: DatabaseVerificationResult | undefined;
  /** Every mismatch that the verification found. */
  readonly problems: readonly string[];
  /** Defects in the restored data that `--accept-damage` allowed. */
  readonly damage: readonly RestoredDataDefect[];
  /** Message of the error that ended the restore, if any. */
  readonly error: string | undefined;
  /** Advice for the operator: the resulting state, and the commands to run next. */
  readonly next: readonly string[];
  /** Whether jobs were stopped or volumes swapped, and the jobs have not all been restarted. */
  readonly halfDone: boolean;
}

interface RestoreRunOptions extends Pick<ProcedureLockOptions, "mutex" | "claim"> {
  readonly progress: ProgressReporter;
  readonly signal?: AbortSignal;
  /** Name of Convex's database. */
  readonly convexDatabase: string;
  /** Size of the restore point in bytes, for the transfer's progress bar. */
  readonly bytes: number;
  /** Command prefix that runs the CLI, for messages. */
  readonly gvfx: string;
  /** Halts trading before the volumes are swapped. @default nothing is halted */
  readonly beforeSwap?: () => Promise<void>;
  /**
   * Returns the maximum downtime caused by stopping the given jobs, which is recorded as planned downtime.
   * @default none is recorded
   */
  readonly downtime?: (jobs: readonly string[]) => Duration;
}

/**
 * Runs a restore plan. A failed step is reported in the result instead of being thrown.
 * @throws Error if a lock cannot be acquired
 */
export async function runRestore(
  plan: RestorePlan,
  operations: RestoreOperations,
  options: RestoreRunOptions,
): Promise<RestoreResult> {
  const { progress, signal, gvfx } = options;
  const { request, environment } = plan;
  const found: RecoveryFindings = { files: undefined, fingerprint: undefined, damage: [] };
  const problems: string[] = [];
  // The step records are used only in the report. An interrupted restore is resumed from the marker files on the node
  // instead.
  const records: RestoreStepResult[] = [];
  let began = 0;
  const record = (step: string, note: string): void =>
    void records.push({ step, seconds: Math.round(performance.now() - began) / 1_000, note });
  const reached = (kind: RestoreStep["kind"]): boolean => records.some(({ step }) => step === kind);
  let failure: Pick<RestoreResult, "outcome" | "error" | "next"> | undefined;
  let restarted = false;
  const isHalfDone = (): boolean => !restarted && (plan.begun || reached("stop-jobs") || reached("swap"));

  const procedure: Procedure<string> = {
    mutex: options.mutex,
    claim: options.claim,
    steps: defineSteps(plan, operations, found, options),
    journal: {
      recordStart: () => void (began = performance.now()),
      recordResult: record,
      recordFailure: (step, error) =>
        record(step, error instanceof VerificationFailed ? error.message : `failed: ${error.message}`),
    },
    onFailure: (step, error) => recover(step as RestoreStep["kind"], error),
    // Even a successful in-place restore ends in the state "half-done", because the app's jobs are still stopped.
    endState(failed) {
      if (!isHalfDone()) return { state: "unchanged" };
      return !failed || reached("start-jobs") ? UNFINISHED_RESTORE_END_STATE : { state: "half-done" };
    },
  };
  const reporter = createProgressBarReporter(progress, (error) =>
    error instanceof VerificationFailed ? error.message : "aborted",
  );
  await runProcedure(procedure, { signal, reporter }).catch((error: unknown) => {
    if (!failure) throw error;
  });
  const deploy = reached("start-jobs")
    ? []
    : [`to start the data plane on ${request.target}: ${gvfx} deploy data-plane --alone`];
  const next = request.mode === "in-place" ? [...deploy, ...listStepsToResumeTrading(environment, gvfx)] : [];
  return {
    outcome: "done",
    steps: records,
    ...found,
    problems,
    error: undefined,
    next,
    halfDone: isHalfDone(),
    ...failure,
  };

  async function recover(step: RestoreStep["kind"], error: Error): Promise<void> {
    // If an interrupt kept this step from starting, still list it as failed in the report.
    if (!reached(step)) {
      records.push({ step, seconds: 0, note: `failed: ${error.message}` });
      progress.step(STEP_TITLES[step]).failed("aborted");
    }
    await operations.cleanUp();
    const notProven = error instanceof VerificationFailed;
    if (notProven) problems.push(...error.problems);
    // Remove the files of a failed or interrupted rehearsal. Keep them for inspection if verification failed.
    if (request.mode === "rehearse" && step !== "remove" && !notProven)
      await operations.remove().catch(() => undefined);
    // If neither this run nor an earlier one renamed a volume, restart the stopped jobs on the old data.
    if (SHUTDOWN_STEPS_BEFORE_VOLUME_SWAP.includes(step) && !plan.begun)
      restarted = await restartJobs(plan, operations, progress);
    const override =
      notProven && error.kind
        ? [
            `to recover the remaining data despite this damage, restore with ${formatAcceptDamageOption([error.kind], request.point.accept)}`,
          ]
        : [];
    failure = {
      outcome: notProven
        ? "not-proven"
        : error instanceof CommandInterrupted || signal?.aborted
          ? "interrupted"
          : "failed",
      error: error.message,
      next: restarted
        ? [
            "nothing was renamed; the stopped jobs are running again on the unchanged data",
            `to try again: ${inPlaceRestoreCommandLine(gvfx, environment, request)}`,
          ]
        : [...override, ...describeRestoreFailure(plan, step, reached("stop-jobs"), gvfx)],
    };
  }
}

function defineSteps(
  { steps, request }: RestorePlan,
  operations: RestoreOperations,
  found: RecoveryFindings,
  options: RestoreRunOptions,
): ProcedureStepSequence<string> {
  const stop = steps.find((step) => step.kind === "stop-jobs");
  const downtime = stop && options.downtime && { reason: "restore", atMost: options.downtime(stop.jobs) };
  return steps.map((step, index) => ({
    id: step.kind,
    title: STEP_TITLES[step.kind],
    total: step.kind === "fetch" ? options.bytes : undefined,
    uninterruptible: UNINTERRUPTIBLE_STEPS.includes(step.kind),
    downtime: stop && index >= steps.indexOf(stop) ? downtime : undefined,
    run: ({ advance }) => performStep(step, request.point.accept ?? [], operations, found, options, advance),
  }));
}

async function performStep(
  step: RestoreStep,
  accepted: readonly RestoredDataDefectKind[],
  operations: RestoreOperations,
  found: RecoveryFindings,
  { convexDatabase, beforeSwap }: RestoreRunOptions,
  onBytes: (count: number) => void,
): Promise<string> {
  switch (step.kind) {
    case "pull":
      await operations.pull(step.images);
      return `${step.images.length} images`;
    case "fetch":
      await operations.fetch(step, onBytes);
      return step.way === "stream"
        ? `through this machine to ${step.node}`
        : step.way === "s3"
          ? `from S3 to ${step.node}`
          : `on ${step.node}`;
    case "check-files":
    case "check-stream":
    case "prove-database":
    case "prove-references":
      return performRecoveryStep(step.kind, accepted, operations, found, convexDatabase);
    case "load-objects": {
      const objects = (found.stream ?? found.files)!;
      const problems = await operations.loadObjects(objects);
      if (problems.length > 0) throw new VerificationFailed(problems);
      return `${objects.inventory.length} objects`;
    }
    case "mark-proven":
    case "mark-damaged":
      await operations.markVerified(found.damage);
      return "";
    case "stop-backups":
      return (await operations.stopBackups()).join(", ") || "none running";
    case "stop-jobs":
      await operations.stopJobs(step.jobs, step.lostNode);
      return step.jobs.join(", ");
    case "prove-idle": {
      const users = await operations.volumeUsers();
      if (users.length > 0)
        throw new Error(`a volume is still in use, so this run did not swap in the restored data: ${users.join("; ")}`);
      return "no volume is in use";
    }
    case "swap":
      await beforeSwap?.();
      await operations.swap();
      return "";
    case "start-jobs":
      await operations.startJobs(step.jobs);
      return step.jobs.join(", ");
    case "remove":
      await operations.remove();
      return "";
  }
}

const STEP_TITLES: Readonly<Record<RestoreStep["kind"], string>> = {
  pull: "pull images",
  fetch: "restore the files to a staging folder",
  "check-files": "check every file by its hash",
  "check-stream": "check the WAL and the objects since the base backup",
  "prove-database": "start Postgres on them, check every row, page and index",
  "load-objects": "load the objects, read them back",
  "prove-references": "check that every referenced file exists",
  "mark-proven": "mark the restore as verified",
  "mark-damaged": "record the accepted damage",
  "stop-backups": "stop any running backup",
  "stop-jobs": "stop the app and the data plane",
  "prove-idle": "check that no volume is in use",
  swap: "put the restored data in place",
  "start-jobs": "start the data plane",
  remove: "remove the rehearsal's data",
};

/** Steps that cannot be interrupted: once the live volumes are being replaced, the restore must finish. */
const UNINTERRUPTIBLE_STEPS: readonly RestoreStep["kind"][] = ["swap", "start-jobs"];

/** Restarts the jobs that the plan stops. Returns false if it stops none, or if the restart fails. */
async function restartJobs(
  { steps }: RestorePlan,
  operations: RestoreOperations,
  progress: ProgressReporter,
): Promise<boolean> {
  const stop = steps.find((step) => step.kind === "stop-jobs");
  if (!stop) return false;
  const shown = progress.step("restart the stopped jobs on the unchanged data");
  try {
    await operations.startJobs([...stop.jobs].reverse());
    shown.done();
    return true;
  } catch (error) {
    shown.failed(error instanceof Error ? error.message : String(error));
    return false;
  }
}
