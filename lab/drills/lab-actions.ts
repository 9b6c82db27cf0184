/** Performs the drill's operator actions on the platform's worker job and the lease-less comparison job together. */
import { ProblemError } from "../../contracts/problem";
import { JOBS } from "../../contracts/services";
import { Duration } from "../../contracts/units";
import type { OperatorActionDependencies } from "./action-dependencies";
import type { OperatorAction } from "./case";
import { injectClockJumps } from "./clock-jump";
import { withWorkerCount, withCrashingWorker, withDrillVersionInJobMeta } from "./job-variants";
import type { RegisteredJob } from "../../scripts/systems/nomad/operator";
import type { TimelineEventRecorder, DrillStepResult } from "./drill-lab";
import { WORKER_WITHOUT_LEASE_JOB_ID } from "./tick-record";
import { WORKER_TASK_GROUP_NAME } from "./worker-jobs";
import { UnexpectedResponse } from "../../scripts/systems/http";

/**
 * Time allowed for Nomad to auto-revert a crashing job version. The deployment fails at its deadline, 3 minutes in a
 * lab; the rest is margin for the work before and after that deadline.
 */
const REVERT_TIMEOUT = Duration.minutes(4);
/** Poll interval. A Nomad evaluation takes tens of milliseconds. */
const POLL_INTERVAL = Duration.ms(100);
/** Number of polls to wait for a job to stop: ten seconds, for a Nomad leader under load. */
const MAX_STOP_POLLS = 100;

export class LabOperatorActions {
  private versions = 0;

  constructor(private readonly at: OperatorActionDependencies) {}

  async perform(act: OperatorAction, mark: TimelineEventRecorder): Promise<DrillStepResult> {
    const { jobs } = this.at;
    const { operator } = jobs;
    switch (act) {
      case "drain":
        return this.drain(mark);
      case "redeploy":
        return this.register("a new version is registered", (job) => [this.withNextVersion(job)], mark);
      case "deploy-twice": {
        const twice = (job: RegisteredJob): RegisteredJob[] => [this.withNextVersion(job), this.withNextVersion(job)];
        return this.register("two new versions are registered at once", twice, mark);
      }
      case "bad-redeploy":
        return this.badRedeploy(mark);
      case "restart-job":
        return this.applyToAllocations(
          "job restart: the allocations are restarted in place",
          (id) => jobs.restart(id),
          mark,
        );
      case "stop-allocation":
        return this.applyToAllocations("alloc stop", (id) => operator.stopAllocation(id), mark);
      case "stop-then-run":
        return this.stopThenRun(mark);
      case "scale-to-2":
        return this.requestCountOfTwo(
          "job scale to 2",
          (job, count) => operator.scale(job.ID, WORKER_TASK_GROUP_NAME, count),
          mark,
        );
      case "register-count-2":
        return this.requestCountOfTwo(
          "count 2 is registered",
          (job, count) => operator.register(withWorkerCount(job, count)),
          mark,
        );
      case "replace":
        return this.replace(mark);
      case "clock-jump":
        await injectClockJumps(this.at, mark);
        return {};
    }
  }

  private async drain(mark: TimelineEventRecorder): Promise<DrillStepResult> {
    const { operator } = this.at.jobs;
    const node = this.at.workerNode();
    mark("action", `${node} is drained`);
    await operator.drain(node);
    return { heal: async () => (await operator.open(node), mark("heal", `${node} is eligible again`)) };
  }

  private async applyToAllocations(
    what: string,
    act: (id: string) => Promise<void>,
    mark: TimelineEventRecorder,
  ): Promise<DrillStepResult> {
    mark("action", what);
    const { jobs } = this.at;
    const all = [...(await jobs.current(JOBS.worker)), ...(await jobs.current(WORKER_WITHOUT_LEASE_JOB_ID))];
    await Promise.all(all.map(({ id }) => act(id)));
    return {};
  }

  private async badRedeploy(mark: TimelineEventRecorder): Promise<DrillStepResult> {
    const { jobs, wait } = this.at;
    await this.register(
      "a version that crashes is registered",
      (job) => [withCrashingWorker(this.withNextVersion(job))],
      mark,
    );
    const end = Date.now() + REVERT_TIMEOUT.milliseconds;
    // Wait for Nomad's auto-revert to register the previous job version, which does not crash.
    while (
      (await jobs.leased()).TaskGroups.some(({ Tasks }) => Tasks.some(({ Env }) => Env?.LAB_FAULT !== undefined))
    ) {
      if (Date.now() >= end)
        throw new ProblemError(
          "not-reverted",
          { job: JOBS.worker },
          `Nomad has not auto-reverted the drill's deliberately crashing version of the worker job within ${REVERT_TIMEOUT}.\n` +
            `Fix: see why: npm run gvfx -- why ${JOBS.worker}`,
        );
      await wait(Duration.seconds(1));
    }
    mark("seen", "Nomad reverted to the previous version");
    return {};
  }

  private async stopThenRun(mark: TimelineEventRecorder): Promise<DrillStepResult> {
    const both = await this.at.jobs.both();
    mark("action", "job stop, and job run at once");
    await settleAllOrThrow(both.map((job) => this.stopAndReregister(job, false)));
    return {};
  }

  /**
   * Purges and re-registers both worker jobs: the platform's through Terraform, and the lease-less comparison job
   * directly, because Terraform does not manage it.
   */
  private async replace(mark: TimelineEventRecorder): Promise<DrillStepResult> {
    const { jobs, terraform } = this.at;
    const plain = await jobs.operator.job(WORKER_WITHOUT_LEASE_JOB_ID);
    const worker = [`nomad_job.${JOBS.worker}`];
    mark("action", `terraform apply -replace=nomad_job.${JOBS.worker}`);
    await settleAllOrThrow([
      terraform.apply("app", { replace: worker, targets: worker }),
      plain ? this.stopAndReregister(plain, true) : undefined,
    ]);
    return {};
  }

  /**
   * Requests a count of two for both worker jobs. Nomad accepts it for the lease-less comparison job; the result
   * reports whether Nomad rejected it for the platform's worker.
   */
  private async requestCountOfTwo(
    what: string,
    setCount: (job: RegisteredJob, count: number) => Promise<void>,
    mark: TimelineEventRecorder,
  ): Promise<DrillStepResult> {
    const both = await this.at.jobs.both();
    mark("action", what);
    const answers = await Promise.all(
      both.map(async (job) => ({ job, refused: await setCount(job, 2).then(() => undefined, rejectionMessage) })),
    );
    for (const { job, refused } of answers)
      mark("seen", `${job.ID}: ${refused === undefined ? "taken" : `refused: ${refused}`}`);
    const taken = answers.filter(({ refused }) => refused === undefined).map(({ job }) => job);
    return {
      refused: answers.find(({ job }) => job.ID === JOBS.worker)?.refused,
      heal: async () => {
        for (const job of taken) {
          await setCount(job, 1);
          mark("heal", `${job.ID}: scaled back to 1`);
        }
      },
    };
  }

  /**
   * Stops a job, and registers it again once Nomad has marked its allocations to be stopped, which is when `nomad job
   * stop` returns. An earlier registration would leave the allocations running. The job is registered again even after
   * an error.
   */
  private async stopAndReregister(job: RegisteredJob, purge: boolean): Promise<void> {
    const { jobs, wait } = this.at;
    await jobs.operator.deregister(job.ID, purge);
    try {
      for (let polls = 0; (await jobs.current(job.ID)).length > 0; polls += 1) {
        if (polls >= MAX_STOP_POLLS)
          throw new ProblemError(
            "not-stopped",
            { job: job.ID },
            `${job.ID} was stopped, but after ${polls} checks its allocations still have the desired status "run"; see: npm run gvfx -- why ${job.ID}`,
          );
        await wait(POLL_INTERVAL);
      }
    } finally {
      await jobs.operator.register(job);
    }
  }

  private async register(
    what: string,
    versions: (job: RegisteredJob) => readonly RegisteredJob[],
    mark: TimelineEventRecorder,
  ): Promise<DrillStepResult> {
    const wanted = (await this.at.jobs.both()).flatMap(versions);
    mark("action", what);
    await Promise.all(wanted.map((job) => this.at.jobs.operator.register(job)));
    return {};
  }

  private withNextVersion(job: RegisteredJob): RegisteredJob {
    return withDrillVersionInJobMeta(job, `${Date.now()}-${(this.versions += 1)}`);
  }
}

/**
 * Waits for every promise even if one rejects, so that no change is still running when its job is restored.
 * @throws the first error
 */
async function settleAllOrThrow(all: readonly (Promise<unknown> | undefined)[]): Promise<void> {
  for (const result of await Promise.allSettled(all)) if (result.status === "rejected") throw result.reason;
}

/** Returns Nomad's message if it rejected a count above the job's scaling maximum. Rethrows any other error. */
function rejectionMessage(error: unknown): string {
  if (error instanceof UnexpectedResponse && /greater than .*maximum/.test(error.explanation ?? ""))
    return error.message;
  throw error;
}
