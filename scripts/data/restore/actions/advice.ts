/** Tells the operator what state a restore left, and which command to run next. */
import { RECONCILE_RUNBOOK_PATH } from "../../../../runtime/shared/position-comparison";
import { STOP_LEGACY_WORKER_AND_API_WARNING } from "../plan/plan";
import { discardOldDataCommandLine, inPlaceRestoreCommandLine, type RestorePlan, type RestoreStep } from "../types";

export const SHUTDOWN_STEPS_BEFORE_VOLUME_SWAP: readonly RestoreStep["kind"][] = [
  "stop-backups",
  "stop-jobs",
  "prove-idle",
];

/** Returns the ordered steps that the operator must take before trading resumes on restored data. */
export function listStepsToResumeTrading(environment: string, gvfx: string): string[] {
  return [
    "the API, the worker and any other job that writes stay stopped. " +
      `Kill switches are restored too: one set after the restore point is off again. ` +
      `Later orders exist only at the exchange`,
    STOP_LEGACY_WORKER_AND_API_WARNING,
    `to halt trading and then start the app of "${environment}": ${gvfx} data restore --start`,
    `trading stays halted until you reconcile with the exchange (${RECONCILE_RUNBOOK_PATH}) and run ${gvfx} trading resume; ` +
      "see docs/runbooks/resume-trading.md",
  ];
}

/** Describes the state left by a restore that failed at the given step, and the commands to recover. */
export function describeRestoreFailure(
  plan: RestorePlan,
  at: RestoreStep["kind"],
  stopped: boolean,
  gvfx: string,
): string[] {
  const { request, folder, environment } = plan;
  const again = inPlaceRestoreCommandLine(gvfx, environment, request);
  const undo = `${gvfx} data restore --undo --confirm ${environment}`;
  // If an earlier run was interrupted while swapping volumes, they are still inconsistent. Give the advice for a failed
  // swap even when this run failed at an earlier step.
  switch (plan.begun && SHUTDOWN_STEPS_BEFORE_VOLUME_SWAP.includes(at) ? "swap" : at) {
    case "stop-backups":
    case "stop-jobs":
    case "prove-idle":
      return [
        `the data is unchanged; ${stopped ? "data-plane jobs may be stopped" : "nothing was stopped"}`,
        `to resume: ${again}`,
        `to abort, and start everything on the old data: ${gvfx} data restore --start`,
      ];
    case "swap":
      return [
        "the volumes may be partly swapped: start nothing on them; the steps above show which jobs were stopped",
        `to resume: ${again}`,
        `to revert to the previous data: ${undo}`,
      ];
    case "start-jobs":
      return [
        "the restored data is in place; the data plane did not start",
        `to diagnose: ${gvfx} why gvfx-postgres gvfx-objectstore gvfx-convex`,
        `to start it again, and then the app: ${gvfx} data restore --start`,
        `to revert to the previous data: ${undo}`,
      ];
    case "remove":
      return [
        `the rehearsal is done; ${folder} on ${request.target} was not removed; ` +
          `to remove it and keep any previous data: ${discardOldDataCommandLine(gvfx, environment, request.target, "beside")}`,
      ];
    default:
      return [
        `live data is unchanged; ${folder} on ${request.target} is removed by the next restore of this point`,
        `to retry, or to choose another point: ${gvfx} data backups`,
      ];
  }
}
