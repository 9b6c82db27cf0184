/** Performs the drill's operator actions on the platform's worker job and the lease-less comparison job together. */
import { JOBS } from "../../contracts/services";
import type { OperatorActionDependencies } from "./action-dependencies";
import type { OperatorAction } from "./case";
import { injectClockJumps } from "./clock-jump";
import { WorkerJobOperatorActions } from "./job-actions";
import type { TimelineEventRecorder, DrillStepResult } from "./drill-lab";
import { WORKER_WITHOUT_LEASE_JOB_ID } from "./tick-record";

export class LabOperatorActions {
  private readonly onJobs: WorkerJobOperatorActions;

  constructor(private readonly at: OperatorActionDependencies) {
    this.onJobs = new WorkerJobOperatorActions(at);
  }

  async perform(act: OperatorAction, mark: TimelineEventRecorder): Promise<DrillStepResult> {
    const { jobs } = this.at;
    switch (act) {
      case "drain":
        return this.drain(mark);
      case "redeploy":
        return this.onJobs.redeploy(1, "a new version is registered", mark);
      case "deploy-twice":
        return this.onJobs.redeploy(2, "two new versions are registered at once", mark);
      case "bad-redeploy":
        return this.onJobs.badRedeploy(mark);
      case "restart-job":
        return this.applyToAllocations(
          "job restart: the allocations are restarted in place",
          (id) => jobs.restart(id),
          mark,
        );
      case "stop-allocation":
        return this.applyToAllocations("alloc stop", (id) => jobs.operator.stopAllocation(id), mark);
      case "stop-then-run":
        return this.onJobs.stopThenRun(mark);
      case "scale-to-2":
        return this.onJobs.scaleToTwo(mark);
      case "register-count-2":
        return this.onJobs.registerCountOfTwo(mark);
      case "replace":
        return this.onJobs.replace(mark);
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
}
