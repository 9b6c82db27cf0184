/**
 * Replaces allocations that Nomad reports as running but never restarts. When a node reconnects, Nomad stores its
 * allocations without their job. At its next start, the agent discards them and receives them again, but starts no task
 * that the server still lists as running (docs/decisions/0008-guardian-and-alerts.md).
 */
import type { Allocation } from "../shared/nomad-types";
import { describeError } from "../shared/errors";
import { type NomadConnection, NomadClient } from "../shared/nomad";
import { createThrottledCheck } from "./throttled-check";
import type { ClockAndLogger } from "./clock-and-logger";

/**
 * How long an allocation must appear stuck before it is replaced. A task that the client does start has its next event
 * within seconds.
 */
const STUCK_AFTER_MS = 20_000;

/**
 * Returns whether an allocation is stuck: Nomad lists one of its tasks as running, although the task's last event is
 * "Received". A healthy task with that last event is still pending, and a task that the Nomad agent restored gets no
 * such event.
 */
function isStuck({ ClientStatus, DesiredStatus, TaskStates }: Allocation): boolean {
  const receivedWhileRunning = Object.values(TaskStates ?? {}).some(
    ({ State, Events }) =>
      State === "running" && Events?.findLast(({ Type }) => Type !== "Reconnected")?.Type === "Received",
  );
  return ClientStatus === "running" && DesiredStatus === "run" && receivedWhileRunning;
}

export class StuckAllocationReplacer {
  private readonly nomad: NomadClient;
  readonly checkJobs: () => Promise<void>;
  /** Time when each stuck allocation was first seen, by job ID and allocation ID. */
  private readonly stuckSince = new Map<string, Map<string, number>>();

  /** @param isInDowntime Returns whether an operator's command has a planned downtime in effect. */
  constructor(
    { ids, checkIntervalMs, namespace }: { ids: readonly string[]; checkIntervalMs: number; namespace: string },
    nomad: NomadConnection,
    private readonly runtime: ClockAndLogger,
    private readonly isInDowntime: () => Promise<boolean>,
  ) {
    this.nomad = new NomadClient(nomad, namespace);
    this.checkJobs = createThrottledCheck(ids, checkIntervalMs, runtime.steadyNow, (id) => this.checkJob(id));
  }

  private async checkJob(job: string): Promise<void> {
    const { steadyNow, log } = this.runtime;
    // The guardian's other checks report an unreachable Nomad.
    const stuck = (await this.nomad.allocations(job).catch(() => [])).filter(isStuck);
    const since = new Map(stuck.map(({ ID }) => [ID, this.stuckSince.get(job)?.get(ID) ?? steadyNow()]));
    this.stuckSince.set(job, since);
    for (const [id, seenAt] of since) {
      try {
        if (steadyNow() - seenAt < STUCK_AFTER_MS || (await this.isInDowntime())) continue;
        since.delete(id);
        await this.nomad.stopAllocation(id);
        log("warning", `${job}: allocation ${id.slice(0, 8)} did not start after its node's restart, and is replaced`);
      } catch (error) {
        log(
          "warning",
          `${job}: allocation ${id.slice(0, 8)} did not start after its node's restart, and cannot be replaced: ${describeError(error)}`,
        );
      }
    }
  }
}
