/** Stops the Nomad jobs while a restore swaps their volumes, and restarts them with their registered specifications. */
import { z } from "zod";
import { ProblemError } from "../../../../contracts/problem";
import { DATA_PLANE_JOBS, JOBS, listAppDataWriterJobs } from "../../../../contracts/services";
import { Duration } from "../../../../contracts/units";
import { statefulHealthyDeadline } from "../../../../constructs/jobs/stateful";
import { pollUntil } from "../../../command/poll";
import { settleAll } from "../../../../runtime/shared/settle";
import { NomadApi, type NomadEndpoint } from "../../../systems/nomad/api";
import { NomadOperatorClient, type RegisteredJob } from "../../../systems/nomad/operator";
import type { Environment } from "../../../../environments/schema";
import { workerKillTimeout } from "../../../../contracts/singleton";
import { requestTimeouts } from "../../../../environments/request-timeouts";
import type { JobFacts } from "../types";
import type { AllocationListEntry } from "../../../systems/nomad/schemas";

/** Margin added to a job's kill timeout or health deadline. */
const TIMEOUT_MARGIN = Duration.seconds(60);

/** Returns the maximum time that a job takes to stop: its kill timeout plus a margin. */
export function jobStopTimeout(env: Pick<Environment, "dataPlane" | "lease" | "tuning">, id: string): Duration {
  const kill =
    id === JOBS.worker
      ? workerKillTimeout(env.lease)
      : id === JOBS.api
        ? requestTimeouts(env).drain
        : env.dataPlane.killTimeout;
  return kill.plus(TIMEOUT_MARGIN);
}

/** Returns the maximum time that a job takes to become healthy. */
function jobStartTimeout(env: Pick<Environment, "rollout">): Duration {
  return statefulHealthyDeadline(env).plus(TIMEOUT_MARGIN);
}

/**
 * Returns an upper bound on a restore's downtime: the time to stop a running backup and the given jobs, and to start
 * the data plane.
 */
export function maxRestoreDowntime(env: Environment, stopped: readonly string[]): Duration {
  return [
    ...[JOBS.backup, ...stopped].map((id) => jobStopTimeout(env, id)),
    ...DATA_PLANE_JOBS.map(() => jobStartTimeout(env)),
  ].reduce((sum, time) => sum.plus(time));
}

const POLL_INTERVAL = Duration.ms(500);

/** Time that the API gets to exit before it is killed, when the data node is lost. Enough for an idle API. */
const API_EXIT_GRACE = Duration.seconds(3);

/** Groups jobs in start order. Jobs in the same tier do not depend on each other. */
function groupIntoTiers(ids: readonly string[]): string[][] {
  const findTier = (id: string): number => (!DATA_PLANE_JOBS.includes(id) ? 2 : id === JOBS.convex ? 1 : 0);
  return [0, 1, 2].map((tier) => ids.filter((id) => findTier(id) === tier));
}

type JobTimeoutSettings = Pick<Environment, "dataPlane" | "lease" | "tuning" | "rollout">;

/**
 * Stops jobs in reverse start order, so that writers stop first.
 * @param lostNode the former data node, if it is down
 */
export function stopJobsInDependencyOrder(
  jobs: RestoreJobClient,
  env: JobTimeoutSettings,
  ids: readonly string[],
  lostNode?: string,
): Promise<void> {
  return runTiers(groupIntoTiers(ids).reverse(), (id) => jobs.stop(id, jobStopTimeout(env, id), lostNode));
}

export function startJobsInDependencyOrder(
  jobs: RestoreJobClient,
  env: JobTimeoutSettings,
  ids: readonly string[],
): Promise<void> {
  return runTiers(groupIntoTiers(ids), (id) => jobs.start(id, jobStartTimeout(env)));
}

async function runTiers(tiers: readonly string[][], change: (id: string) => Promise<void>): Promise<void> {
  for (const tier of tiers) await settleAll(tier.map(change));
}

/** The Nomad job operations that a restore needs. */
export interface RestoreJobClient {
  /** @param ids the jobs to describe; by default, those that hold or write the app's data */
  facts(ids?: readonly string[]): Promise<readonly JobFacts[]>;
  /**
   * Stops a job and waits until all its allocations have ended.
   * @param lostNode the former data node, if it is down. Its allocations are not waited for, and the API is not
   * drained: calls that wait for the lost database would delay it by up to 20 minutes
   * @throws Error if an allocation is still running after `within`
   */
  stop(id: string, within: Duration, lostNode?: string): Promise<void>;
  /**
   * Restarts a stopped job with its registered specification, and waits until it is healthy.
   * @throws Error on timeout
   */
  start(id: string, within: Duration): Promise<void>;
  /** Stops the backup runs in progress, and waits until they no longer read data. @returns their job ids */
  stopBackups(within: Duration): Promise<readonly string[]>;
}

/** Returns the node to which a job's constraints pin it, if any. */
export function findPinnedNodeName(job: RegisteredJob): string | undefined {
  const constraints = z
    .array(z.object({ LTarget: z.string().nullish(), RTarget: z.string().nullish(), Operand: z.string().nullish() }))
    .nullish();
  const all = [job.Constraints, ...job.TaskGroups.map((group) => group.Constraints)].flatMap(
    (list) => constraints.parse(list) ?? [],
  );
  return (
    all.find(
      ({ LTarget, Operand }) =>
        LTarget === "${node.unique.name}" && (Operand === "=" || Operand === "==" || Operand === "is"),
    )?.RTarget ?? undefined
  );
}

function postgresImage(job: RegisteredJob): string | undefined {
  const server = z.object({ Name: z.literal("postgres"), Config: z.object({ image: z.string() }) });
  const tasks = job.TaskGroups.flatMap((group) => group.Tasks);
  return tasks.flatMap((task) => server.safeParse(task).data?.Config.image ?? [])[0];
}

export class NomadRestoreJobClient implements RestoreJobClient {
  private readonly api: NomadApi;
  private readonly operator: NomadOperatorClient;
  private readonly namespace: string;

  constructor(
    endpoint: NomadEndpoint,
    private readonly gvfx: string,
    private readonly writers: readonly string[] = listAppDataWriterJobs({}),
  ) {
    this.api = new NomadApi(endpoint);
    this.operator = new NomadOperatorClient(endpoint);
    this.namespace = endpoint.namespace;
  }

  facts(ids: readonly string[] = [...DATA_PLANE_JOBS, ...this.writers]): Promise<readonly JobFacts[]> {
    return Promise.all(
      ids.map(async (id): Promise<JobFacts> => {
        const job = await this.operator.job(id);
        const image = job && id === JOBS.postgres ? postgresImage(job) : undefined;
        // Stopping a periodic job does not stop its child jobs, so it counts as running while one is active.
        const hasRun = Boolean(job?.Periodic) && (await this.api.activeRuns(id, id)).length > 0;
        return {
          id,
          state: !job ? "absent" : job.Stop && !hasRun ? "stopped" : "running",
          node: job && findPinnedNodeName(job),
          image,
        };
      }),
    );
  }

  async stop(id: string, within: Duration, lostNode?: string): Promise<void> {
    const isLeft = (allocation: AllocationListEntry): boolean =>
      !hasEnded(allocation) && allocation.NodeName !== lostNode;
    await this.operator.deregister(id, false, { skipShutdownDelay: lostNode !== undefined });
    if (lostNode !== undefined && id === JOBS.api) {
      const left = await pollUntil(
        async () => (await this.api.allocations(id)).filter(isLeft),
        ({ length }) => length === 0,
        { ms: API_EXIT_GRACE.milliseconds, everyMs: POLL_INTERVAL.milliseconds },
      );
      // Ignore errors from SIGKILL, which fails for an allocation that has just ended. `awaitStop` reports any
      // allocation that is still running.
      await Promise.allSettled(left.map(({ ID }) => this.operator.signalAllocation(ID, "SIGKILL")));
    }
    await this.awaitStop(id, within, isLeft);
    if ((await this.operator.job(id))?.Periodic) await this.stopRuns(id, within, isLeft);
  }

  stopBackups(within: Duration): Promise<readonly string[]> {
    return this.stopRuns(JOBS.backup, within, (allocation) => !hasEnded(allocation) && !isOnlyReporting(allocation));
  }

  private async stopRuns(
    job: string,
    within: Duration,
    isLeft: (allocation: AllocationListEntry) => boolean,
  ): Promise<readonly string[]> {
    const running = await this.api.activeRuns(job, job);
    // Stop the newest run first, because it may be waiting for a lock that an older run holds.
    for (const id of running.toReversed()) {
      await this.operator.deregister(id, false);
      await this.awaitStop(id, within, isLeft);
    }
    return running;
  }

  async start(id: string, within: Duration): Promise<void> {
    const job = await this.operator.job(id);
    if (!job)
      throw new ProblemError(
        "job-removed",
        { id },
        `the job ${id} is no longer registered in Nomad. Fix: ${this.gvfx} deploy ${this.writers.includes(id) ? "app" : "data-plane"}`,
      );
    const before = new Set((await this.api.allocations(id)).map(({ ID }) => ID));
    if (job.Stop) await this.operator.register(job);
    if (job.Periodic) return;
    const counts = ({ ID }: AllocationListEntry): boolean => !job.Stop || !before.has(ID);
    const deploys = job.TaskGroups.some(({ Update }) => Update != null);
    await this.waitForAllocations(
      id,
      within,
      (allocations) => allocations.some((allocation) => counts(allocation) && isHealthy(allocation, deploys)),
      "job-not-healthy",
      (seen) =>
        `${id} was started, and is not healthy ${within} later (${seen}); see: nomad job status -namespace ${this.namespace} ${id}`,
    );
  }

  private awaitStop(id: string, within: Duration, isLeft: (allocation: AllocationListEntry) => boolean): Promise<void> {
    return this.waitForAllocations(
      id,
      within,
      (allocations) => !allocations.some(isLeft),
      "job-still-runs",
      (left) =>
        `${id} was stopped, but is still running ${within} later (${left}); see: nomad job status -namespace ${this.namespace} ${id}`,
    );
  }

  private async waitForAllocations(
    id: string,
    within: Duration,
    done: (allocations: readonly AllocationListEntry[]) => boolean,
    problem: string,
    formatMessage: (seen: string) => string,
  ): Promise<void> {
    const allocations = await pollUntil(() => this.api.allocations(id), done, {
      ms: within.milliseconds,
      everyMs: POLL_INTERVAL.milliseconds,
    });
    if (done(allocations)) return;
    const seen =
      allocations
        .filter(({ DesiredStatus, ClientStatus }) => DesiredStatus === "run" || ClientStatus === "running")
        .map(({ ID, ClientStatus }) => `allocation ${ID.slice(0, 8)}: ${ClientStatus}`)
        .join(", ") || "no allocation";
    throw new ProblemError(problem, { id, seen }, formatMessage(seen));
  }
}

/**
 * Returns whether an allocation has ended. One on a disconnected node counts as ended if Nomad will stop it when the
 * node returns.
 */
function hasEnded({ ClientStatus, DesiredStatus }: AllocationListEntry): boolean {
  return (
    ["complete", "failed", "lost"].includes(ClientStatus) || (ClientStatus === "unknown" && DesiredStatus === "stop")
  );
}

/**
 * Returns whether all tasks of a backup allocation have ended except "report" and "clean". These two read no data, so a
 * restore need not wait for them ("report" may retry its alert for minutes).
 */
function isOnlyReporting({ TaskStates }: AllocationListEntry): boolean {
  const others = Object.entries(TaskStates ?? {}).filter(([task]) => task !== "report" && task !== "clean");
  return others.length > 0 && others.every(([, { State }]) => State === "dead");
}

/**
 * Returns whether an allocation is healthy: by its deployment status if the job uses deployments, otherwise if no task
 * is pending or failed.
 */
function isHealthy(
  { ClientStatus, DesiredStatus, DeploymentStatus, TaskStates }: AllocationListEntry,
  deploys: boolean,
): boolean {
  if (ClientStatus !== "running" || DesiredStatus !== "run") return false;
  if (deploys) return DeploymentStatus?.Healthy === true;
  const tasks = Object.values(TaskStates ?? {});
  return tasks.length > 0 && tasks.every(({ State, Failed }) => !Failed && State !== "pending");
}
