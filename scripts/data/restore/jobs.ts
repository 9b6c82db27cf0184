/** The data plane's jobs: stopped for as long as their volumes change places, and started again as they were. */
import { z } from "zod";
import { ProblemError } from "../../../contracts/problem";
import { JOBS } from "../../../contracts/services";
import { Duration } from "../../../contracts/units";
import { statefulDeadline } from "../../../constructs/jobs/stateful";
import { pollUntil } from "../../command/poll";
import { settleAll } from "../../command/settle";
import { NomadApi, type NomadEndpoint } from "../../systems/nomad/api";
import { NomadOperator, type RegisteredJob } from "../../systems/nomad/operator";
import type { Environment } from "../../../environments/schema";
import { workerKillTimeout } from "../../../contracts/singleton";
import { LONGEST_CALL } from "../../../contracts/http";
import { APP_JOBS, type JobFacts } from "./types";
import type { Allocation } from "../../systems/nomad/schemas";

/** Those that use the restored volumes, or what is in them. */
export const DATA_JOBS: readonly string[] = [JOBS.postgres, JOBS.objectstore, JOBS.convex];

/** Beyond the time in which a job is killed, or becomes healthy. */
const ROOM = Duration.seconds(60);

/** At most so long a job takes to stop: what it may take to end by itself, and room. */
export function stopTime(env: Pick<Environment, "dataPlane" | "lease">, id: string): Duration {
  const kill =
    id === JOBS.worker ? workerKillTimeout(env.lease) : id === JOBS.api ? LONGEST_CALL : env.dataPlane.killTimeout;
  return kill.plus(ROOM);
}

/** At most so long a job takes to become healthy. */
export function startTime(env: Pick<Environment, "rollout">): Duration {
  return statefulDeadline(env).plus(ROOM);
}

/** Upper bound of a restore's downtime: it stops a backup and these jobs, and starts the data plane. */
export function downtimeOf(env: Environment, stopped: readonly string[]): Duration {
  return [...[JOBS.backup, ...stopped].map((id) => stopTime(env, id)), ...DATA_JOBS.map(() => startTime(env))].reduce(
    (sum, time) => sum.plus(time),
  );
}

const POLL = Duration.ms(500);

/** An idle API ends within this time. */
const LOST_DRAIN = Duration.seconds(3);

/** In the order of their start. Jobs of one tier do not depend on each other. */
const TIERS: readonly (readonly string[])[] = [[JOBS.postgres, JOBS.objectstore], [JOBS.convex], APP_JOBS];

type Timings = Pick<Environment, "dataPlane" | "lease" | "rollout">;

/** Stops the writers first. @param lostNode the former data node, if it is down */
export function stopInTiers(jobs: DataJobs, env: Timings, ids: readonly string[], lostNode?: string): Promise<void> {
  return runTiers([...TIERS].reverse(), ids, (id) => jobs.stop(id, stopTime(env, id), lostNode));
}

export function startInTiers(jobs: DataJobs, env: Timings, ids: readonly string[]): Promise<void> {
  return runTiers(TIERS, ids, (id) => jobs.start(id, startTime(env)));
}

async function runTiers(
  tiers: typeof TIERS,
  ids: readonly string[],
  change: (id: string) => Promise<void>,
): Promise<void> {
  for (const tier of tiers) await settleAll(ids.filter((id) => tier.includes(id)).map(change));
}

/** Nomad, as far as a restore needs it. */
export interface DataJobs {
  facts(): Promise<readonly JobFacts[]>;
  /**
   * Stops a job and waits until none of its allocations is left.
   * @param lostNode the former data node, if it is down. Its allocations are not waited for, and the API is not drained:
   * calls that wait for the lost database would hold it for up to 20 minutes
   * @throws Error when one is left at the end of the time
   */
  stop(id: string, within: Duration, lostNode?: string): Promise<void>;
  /** Starts a job that was stopped, as it is registered, and waits until it is healthy. @throws Error when it is not */
  start(id: string, within: Duration): Promise<void>;
  /** Stops the runs of the backup that are under way, and waits until they read no more data. @returns their ids */
  stopBackups(within: Duration): Promise<readonly string[]>;
}

/** The node that a job's constraints pin it to. */
export function pinnedNode(job: RegisteredJob): string | undefined {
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

export class NomadDataJobs implements DataJobs {
  private readonly api: NomadApi;
  private readonly operator: NomadOperator;
  private readonly namespace: string;

  constructor(
    endpoint: NomadEndpoint,
    private readonly gvfx: string,
  ) {
    this.api = new NomadApi(endpoint);
    this.operator = new NomadOperator(endpoint);
    this.namespace = endpoint.namespace;
  }

  facts(): Promise<readonly JobFacts[]> {
    return Promise.all(
      [...DATA_JOBS, ...APP_JOBS].map(async (id): Promise<JobFacts> => {
        const job = await this.operator.job(id);
        return { id, state: !job ? "absent" : job.Stop ? "stopped" : "running", node: job && pinnedNode(job) };
      }),
    );
  }

  async stop(id: string, within: Duration, lostNode?: string): Promise<void> {
    const isLeft = (allocation: Allocation): boolean => !hasEnded(allocation) && allocation.NodeName !== lostNode;
    await this.operator.deregister(id, false, { skipShutdownDelay: lostNode !== undefined });
    if (lostNode !== undefined && id === JOBS.api) {
      const left = await pollUntil(
        async () => (await this.api.allocations(id)).filter(isLeft),
        ({ length }) => length === 0,
        { ms: LOST_DRAIN.milliseconds, everyMs: POLL.milliseconds },
      );
      // It fails for an allocation that has just ended. The wait below reports one that has not.
      await Promise.allSettled(left.map(({ ID }) => this.operator.signalAllocation(ID, "SIGKILL")));
    }
    await this.awaitStop(id, within, isLeft);
  }

  async stopBackups(within: Duration): Promise<readonly string[]> {
    const running = await this.api.activeRuns(JOBS.backup, "the backup");
    for (const id of running) {
      await this.operator.deregister(id, false);
      await this.awaitStop(id, within, (allocation) => !hasEnded(allocation) && !isOnlyReporting(allocation));
    }
    return running;
  }

  async start(id: string, within: Duration): Promise<void> {
    const job = await this.operator.job(id);
    if (!job)
      throw new ProblemError(
        "job-removed",
        { id },
        `Nomad has no job ${id} any more: it was removed meanwhile; deploy it: ${this.gvfx} deploy ${APP_JOBS.includes(id) ? "app" : "data-plane"}`,
      );
    const before = new Set((await this.api.allocations(id)).map(({ ID }) => ID));
    if (job.Stop) await this.operator.register(job);
    const counts = ({ ID }: Allocation): boolean => !job.Stop || !before.has(ID);
    const deploys = job.TaskGroups.some(({ Update }) => Update != null);
    await this.until(
      id,
      within,
      (allocations) => allocations.some((allocation) => counts(allocation) && isHealthy(allocation, deploys)),
      "job-not-healthy",
      (seen) =>
        `${id} was started, and is not healthy ${within} later (${seen}); see: nomad job status -namespace ${this.namespace} ${id}`,
    );
  }

  private awaitStop(id: string, within: Duration, isLeft: (allocation: Allocation) => boolean): Promise<void> {
    return this.until(
      id,
      within,
      (allocations) => !allocations.some(isLeft),
      "job-still-runs",
      (left) =>
        `${id} was told to stop, but is still running ${within} later (${left}); see: nomad job status -namespace ${this.namespace} ${id}`,
    );
  }

  private async until(
    id: string,
    within: Duration,
    done: (allocations: readonly Allocation[]) => boolean,
    problem: string,
    complaint: (seen: string) => string,
  ): Promise<void> {
    const allocations = await pollUntil(() => this.api.allocations(id), done, {
      ms: within.milliseconds,
      everyMs: POLL.milliseconds,
    });
    if (done(allocations)) return;
    const seen =
      allocations
        .filter(({ DesiredStatus, ClientStatus }) => DesiredStatus === "run" || ClientStatus === "running")
        .map(({ ID, ClientStatus }) => `allocation ${ID.slice(0, 8)}: ${ClientStatus}`)
        .join(", ") || "no allocation";
    throw new ProblemError(problem, { id, seen }, complaint(seen));
  }
}

/** One on a node that is gone for Nomad is told to stop when the node returns; there is no more to wait for. */
function hasEnded({ ClientStatus, DesiredStatus }: Allocation): boolean {
  return (
    ["complete", "failed", "lost"].includes(ClientStatus) || (ClientStatus === "unknown" && DesiredStatus === "stop")
  );
}

/** With Vault, a stopped run's last task waits a minute for a workload identity that Nomad no longer issues. It reads no data. */
function isOnlyReporting({ TaskStates }: Allocation): boolean {
  const others = Object.entries(TaskStates ?? {}).filter(([task]) => task !== "report");
  return others.length > 0 && others.every(([, { State }]) => State === "dead");
}

/** By its deployment where the job has them; otherwise every task runs, or has ended well. */
function isHealthy(
  { ClientStatus, DesiredStatus, DeploymentStatus, TaskStates }: Allocation,
  deploys: boolean,
): boolean {
  if (ClientStatus !== "running" || DesiredStatus !== "run") return false;
  if (deploys) return DeploymentStatus?.Healthy === true;
  const tasks = Object.values(TaskStates ?? {});
  return tasks.length > 0 && tasks.every(({ State, Failed }) => !Failed && State !== "pending");
}
