/**
 * Finds the failed runs of periodic jobs in Nomad's allocations, which show a failure even if the run could not report
 * it. Shared by the guardian and `gvfx status`.
 */
import { findEventExplainingTaskExit } from "./allocations";
import type { TaskState } from "../shared/nomad-types";
import { findOomKills, formatOomKill, type Allocation } from "./oom-kills";

const MAX_CAUSE_LENGTH = 300;

export interface PeriodicJobAllocation extends Allocation {
  ClientStatus: string;
  CreateIndex: number;
  TaskStates?: Record<string, TaskState> | null;
}

export interface FinishedPeriodicJobRun {
  readonly job: string;
  /** Names the failed task and why it failed, from Nomad's task events. Absent if Nomad saw no failure. */
  readonly problem?: string;
  /** The part of `problem` that does not depend on the node. */
  readonly cause?: string;
  /** Whether the run's own `report` task has published the outcome. */
  readonly isReported: boolean;
  /**
   * Whether the failed task exited with code 1, and so has its own error message. Otherwise, as after an out-of-memory
   * kill, only Nomad's events show the cause.
   */
  readonly hasOwnError: boolean;
}

/** Returns each periodic job's newest completed or failed run. Ignores runs on lost nodes, which alert separately. */
export function findLastFinishedPeriodicRuns(
  allocations: readonly PeriodicJobAllocation[],
  jobs: readonly string[],
): FinishedPeriodicJobRun[] {
  return jobs.flatMap((job) => {
    const own = allocations.filter(({ JobID }) => JobID.startsWith(`${job}/`));
    // A job run has failed if any of its task groups failed, and is complete only when all of them are.
    const isOpen = (run: string): boolean =>
      own.some(({ JobID, ClientStatus }) => JobID === run && ["pending", "running"].includes(ClientStatus));
    const ended = own
      .filter(({ JobID, ClientStatus }) => ClientStatus === "failed" || (ClientStatus === "complete" && !isOpen(JobID)))
      .sort((a, b) => b.CreateIndex - a.CreateIndex);
    const failed = ended.find(({ JobID, ClientStatus }) => JobID === ended[0].JobID && ClientStatus === "failed");
    return ended.length > 0 ? [assessRun(job, failed ?? ended[0])] : [];
  });
}

function assessRun(job: string, allocation: PeriodicJobAllocation): FinishedPeriodicJobRun {
  const tasks = allocation.TaskStates ?? {};
  const isReported = lastExitCode(tasks.report) === "0";
  // Check the `report` task's exit code, because Nomad does not mark a sidecar as failed if it exits with an error
  // while being stopped.
  const hasLostReport = !isReported && lastExitCode(tasks.report) !== undefined;
  if (allocation.ClientStatus !== "failed" && !hasLostReport) return { job, isReported, hasOwnError: false };

  const task = Object.keys(tasks).find((name) => tasks[name].Failed) ?? "report";
  const kill = findOomKills(allocation).findLast((one) => one.task === task && !one.restarted);
  const event = findEventExplainingTaskExit(tasks[task]);
  const detail = kill ? formatOomKill(kill) : `task ${task}: ${event?.DisplayMessage ?? "Nomad reports no reason"}`;
  const cause = detail.slice(0, MAX_CAUSE_LENGTH);
  return {
    job,
    problem: `the last run of ${job} failed on ${allocation.NodeName}: ${cause}`,
    cause,
    isReported,
    hasOwnError: !kill && lastExitCode(tasks[task]) === "1",
  };
}

const lastExitCode = (task: TaskState | undefined): string | undefined =>
  task?.Events?.findLast(({ Type }) => Type === "Terminated")?.Details?.exit_code;
