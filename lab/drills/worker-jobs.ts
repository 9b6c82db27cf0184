/** Operates on the drill's two Nomad jobs: the platform's worker, and a lease-less worker for comparison. */
import { JOBS } from "../../contracts/services";
import type { Environment } from "../../environments/schema";
import type { LabDockerClient } from "../systems/docker";
import type { LabMachineDefinition } from "../systems/machines";
import type { NomadAllocation, NomadClient } from "../../scripts/systems/nomad/client";
import {
  hasDrillChanges,
  isJobStoppedOrHasDrillEnvVars,
  withoutDrillChanges,
  buildLeaselessWorkerJob,
} from "./job-variants";
import type { NomadOperatorClient, RegisteredJob } from "../../scripts/systems/nomad/operator";
import { WORKER_WITHOUT_LEASE_JOB_ID } from "./tick-record";

export const WORKER_TASK_GROUP_NAME = "worker";
const WORKER_TASK = "worker";

interface WorkerTask {
  readonly job: string;
  readonly allocation: string;
  readonly node: LabMachineDefinition;
  /** Name of the task's container in the node's Docker daemon. */
  readonly container: string;
}

/** Thrown when the platform's worker job is not registered in Nomad. Only a deploy can register it. */
export class WorkerJobMissing extends Error {
  constructor() {
    super(`${JOBS.worker} is not registered; it is deployed by: npm run lab`);
    this.name = "WorkerJobMissing";
  }
}

export class DrillWorkerJobController {
  constructor(
    private readonly env: Environment,
    private readonly nodes: readonly LabMachineDefinition[],
    private readonly engine: LabDockerClient,
    private readonly client: NomadClient,
    readonly operator: NomadOperatorClient,
  ) {}

  /** Returns the platform's worker job (the one with a lease) as registered in Nomad. @throws WorkerJobMissing */
  async leased(): Promise<RegisteredJob> {
    const job = await this.operator.job(JOBS.worker);
    if (!job) throw new WorkerJobMissing();
    return job;
  }

  /** Returns the platform's worker job and, if it exists, the lease-less comparison job, as registered in Nomad. */
  async both(): Promise<RegisteredJob[]> {
    const plain = await this.operator.job(WORKER_WITHOUT_LEASE_JOB_ID);
    return [await this.leased(), ...(plain ? [plain] : [])];
  }

  /**
   * Recreates the lease-less comparison job with an affinity for `node`. A new job has no restart history to delay its
   * next restart.
   */
  async placePlain(node: string): Promise<void> {
    await this.removePlain();
    await this.operator.register(buildLeaselessWorkerJob(withoutDrillChanges(await this.leased()), this.env, node));
  }

  /** Removes the lease-less comparison job in any state; does nothing when there is none. */
  async removePlain(): Promise<void> {
    // Unpause the lease-less worker's containers first, because a paused container cannot be stopped.
    for (const { node, container } of await this.tasks(WORKER_WITHOUT_LEASE_JOB_ID))
      await this.engine.inside(node.container).call(["unpause", container]);
    await this.operator.deregister(WORKER_WITHOUT_LEASE_JOB_ID, true);
  }

  /**
   * Reverts the drill's changes to the platform's worker job.
   * @param versions also revert a change that only forced a new job version. Such a change can stay between drill
   * cases, because reverting it would cause another worker handover
   * @returns whether the job was changed
   */
  async restoreLeased({ versions }: { readonly versions: boolean }): Promise<boolean> {
    const job = await this.leased();
    if (!(versions ? hasDrillChanges(job) : isJobStoppedOrHasDrillEnvVars(job))) return false;
    await this.operator.register(withoutDrillChanges(job));
    return true;
  }

  async allocations(job: string): Promise<NomadAllocation[]> {
    return (await this.client.allocations()).filter(({ jobId }) => jobId === job);
  }

  /** Returns a job's allocations that are running and desired to run. */
  async current(job: string): Promise<NomadAllocation[]> {
    return (await this.allocations(job)).filter(({ status, desired }) => status === "running" && desired === "run");
  }

  async tasks(job: string): Promise<WorkerTask[]> {
    return (await this.current(job)).flatMap(({ id, node: name }) => {
      const node = this.nodes.find((it) => it.name === name);
      return node ? [{ job, allocation: id, node, container: `${WORKER_TASK}-${id}` }] : [];
    });
  }

  async tasksOfBoth(): Promise<WorkerTask[]> {
    return [...(await this.tasks(JOBS.worker)), ...(await this.tasks(WORKER_WITHOUT_LEASE_JOB_ID))];
  }

  async restart(allocation: string): Promise<void> {
    await this.client.restartAllocation(allocation);
  }

  /** Returns the last `bytes` of a worker task's log, or undefined if Nomad no longer has it. */
  async log(allocation: string, stream: "stdout" | "stderr", bytes: number): Promise<string | undefined> {
    return this.client.taskLog(allocation, WORKER_TASK, stream, bytes);
  }
}
