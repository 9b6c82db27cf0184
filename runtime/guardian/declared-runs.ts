/** Derives the run outcomes of the batch jobs in `app.jobs` from Nomad. Shared by the guardian and `gvfx status`. */
import { findRunnerFailure, RUNNER_FAILURES } from "../../contracts/declared-runs";
import type { BlockedEvaluation, TaskEventWithMessage } from "../shared/nomad-types";
import { findEventExplainingTaskExit } from "./allocations";
import type { FinishedPeriodicJobRun, PeriodicJobAllocation } from "./failed-runs";
import { findOomKills } from "./oom-kills";

/** Start timeout of a job run. Allows for an image pull, and for waiting until a deploy's canaries free memory. */
const START_TIMEOUT_MS = 600_000;
/** Time that a run's templates may wait for secrets. Covers a leader election of the secret store. */
const TEMPLATE_TIMEOUT_MS = 120_000;
const MAX_DETAIL_LENGTH = 300;

export interface AppBatchJobAllocation extends PeriodicJobAllocation {
  DesiredStatus: string;
  DesiredDescription?: string;
  /** Creation time of the allocation, in nanoseconds since the epoch. */
  CreateTime: number;
}

interface Failure {
  /** Why the run failed, as a phrase that follows the words "the run". */
  readonly cause: string;
  readonly node?: string;
  /** Whether the job run was stopped on purpose, for example by a backup restore, so that nothing needs fixing. */
  readonly isDeliberate?: boolean;
}

export interface AppBatchJobRun {
  readonly id: string;
  /** Launch time, in seconds since the epoch. */
  readonly launchedAt: number;
  readonly hasSucceeded: boolean;
  readonly failure?: Failure;
  /** Whether the run is still pending after its start timeout. Until it is stopped, Nomad skips the later runs. */
  readonly isOverdue: boolean;
}

/** Returns the times, in milliseconds since the epoch, whose ages `assessAppBatchJobRuns` needs. */
export function listAppBatchJobRunTimes(
  allocations: readonly AppBatchJobAllocation[],
  blocked: readonly BlockedEvaluation[],
): number[] {
  const launches = [...allocations, ...blocked].map(({ JobID }) => Number(JobID.split("/periodic-")[1]) * 1_000);
  return [...launches, ...allocations.map(({ CreateTime }) => CreateTime / 1e6)];
}

/** Returns a job's runs, oldest first. */
export function assessAppBatchJobRuns(
  job: string,
  allocations: readonly AppBatchJobAllocation[],
  blocked: readonly BlockedEvaluation[],
  ageOf: (at: number) => number,
): AppBatchJobRun[] {
  const prefix = `${job}/periodic-`;
  const ids = new Set([...allocations, ...blocked].map(({ JobID }) => JobID).filter((id) => id.startsWith(prefix)));
  return [...ids].sort().map((id) => {
    const launchedAt = Number(id.slice(prefix.length));
    const own = allocations.filter(({ JobID }) => JobID === id).sort((a, b) => a.CreateIndex - b.CreateIndex);
    if (own.some((allocation) => findExitStatus(allocation) === 0))
      return { id, launchedAt, hasSucceeded: true, isOverdue: false };
    const unplaced = blocked.find(({ JobID }) => JobID === id);
    const overdue =
      unplaced && ageOf(launchedAt * 1_000) > START_TIMEOUT_MS
        ? describeUnplaced(unplaced)
        : own.filter((allocation) => isLate(allocation, ageOf)).map(describeUnstarted)[0];
    return { id, launchedAt, hasSucceeded: false, failure: findFailure(own) ?? overdue, isOverdue: Boolean(overdue) };
  });
}

/** Returns the newest run that has succeeded or failed, if there is one. */
export function findLastFinishedBatchJobRun(
  job: string,
  allocations: readonly AppBatchJobAllocation[],
  now: number,
): FinishedPeriodicJobRun[] {
  const run = assessAppBatchJobRuns(job, allocations, [], (at) => now - at).findLast(
    (it) => it.hasSucceeded || (it.failure && !it.failure.isDeliberate),
  );
  const problem = run?.failure && formatBatchJobRunFailure(job, run.failure);
  return run ? [{ job, problem, isReported: false, hasOwnError: false }] : [];
}

export function formatBatchJobRunFailure(job: string, { cause, node }: Failure): string {
  return `a run of ${job}${node ? ` on ${node}` : ""} ${cause}`;
}

const listEvents = ({ TaskStates }: PeriodicJobAllocation): readonly TaskEventWithMessage[] =>
  TaskStates?.run?.Events ?? [];
const hasStarted = (allocation: PeriodicJobAllocation): boolean =>
  listEvents(allocation).some(({ Type }) => Type === "Started");

function findExitStatus(allocation: PeriodicJobAllocation): number {
  return Number(listEvents(allocation).findLast(({ Type }) => Type === "Terminated")?.Details?.exit_code);
}

/** Returns the missing dependency, such as a secret, that blocked the task's Nomad templates at its last start. */
function findMissingInput(allocation: PeriodicJobAllocation): string | undefined {
  const last = listEvents(allocation).findLast(({ Type }) => /^(Template|Driver)/.test(Type));
  return /^Missing: (.*)/.exec(last?.DisplayMessage ?? "")?.[1];
}

function isLate(allocation: AppBatchJobAllocation, ageOf: (at: number) => number): boolean {
  const timeout = findMissingInput(allocation) ? TEMPLATE_TIMEOUT_MS : START_TIMEOUT_MS;
  const isWaiting = allocation.ClientStatus === "pending" && allocation.DesiredStatus === "run";
  return isWaiting && ageOf(allocation.CreateTime / 1e6) > timeout;
}

/**
 * Returns why a job run failed, if it did.
 * @param allocations the run's allocations, oldest first. Each later one replaces a lost one
 */
function findFailure(allocations: readonly AppBatchJobAllocation[]): Failure | undefined {
  const isLost = ({ ClientStatus, DesiredDescription = "" }: AppBatchJobAllocation): boolean =>
    ClientStatus === "lost" || DesiredDescription.includes("is lost");
  const interrupted = allocations.find((allocation) => isLost(allocation) && hasStarted(allocation));
  if (interrupted) return { cause: RUNNER_FAILURES.alreadyStarted.cause, node: interrupted.NodeName };

  const last = allocations.at(-1);
  if (!last || !["complete", "failed"].includes(last.ClientStatus)) return undefined;
  if (!hasStarted(last)) return describeUnstarted(last);
  const failure = findRunnerFailure(findExitStatus(last));
  const { NodeName } = failure === RUNNER_FAILURES.alreadyStarted ? allocations[0] : last;
  if (!failure && last.DesiredDescription?.includes("not needed"))
    return { cause: "was interrupted by a restore or by nomad job stop", node: NodeName, isDeliberate: true };
  return { cause: failure?.cause ?? describeEnd(last), node: NodeName };
}

function describeEnd(allocation: AppBatchJobAllocation): string {
  if (allocation.DesiredStatus !== "run")
    return `was interrupted, because Nomad stopped it (${allocation.DesiredDescription})`;
  const kill = findOomKills(allocation).at(-1);
  if (kill) return `was killed, ${kill.confirmed ? "because" : "possibly because"} it exceeded the job's memory`;
  return `failed: ${describeLastEvent(allocation)}`;
}

function describeUnstarted(allocation: AppBatchJobAllocation): Failure {
  const missing = findMissingInput(allocation);
  const reason = missing
    ? `a secret or key is missing or may not be read (${missing}); run gvfx secrets check`
    : `${allocation.ClientStatus === "failed" ? "" : "its task got no further than: "}${describeLastEvent(allocation)}`;
  return { cause: `could not start: ${reason}`, node: allocation.NodeName };
}

function describeLastEvent({ TaskStates, DesiredDescription }: AppBatchJobAllocation): string {
  const message =
    findEventExplainingTaskExit(TaskStates?.run)?.DisplayMessage || DesiredDescription || "Nomad reports no reason";
  return message.slice(0, MAX_DETAIL_LENGTH);
}

function describeUnplaced({ FailedTGAllocs }: BlockedEvaluation): Failure {
  const [metrics] = Object.values(FailedTGAllocs ?? {});
  const exhausted = Object.keys(metrics?.DimensionExhausted ?? {}).join(" and ");
  const constraints = Object.keys(metrics?.ConstraintFiltered ?? {}).join("; ");
  if (exhausted) return { cause: `could not start: no node has room for it (${exhausted})` };
  return { cause: `could not start: no node is ready and eligible for it${constraints && ` (${constraints})`}` };
}
