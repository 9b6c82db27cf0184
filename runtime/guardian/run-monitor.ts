/** Reports a failed run of a periodic job, unless the run has reported the failure and its cause itself. */
import type { ClockAndLogger } from "./clock-and-logger";
import { type FinishedPeriodicJobRun, findLastFinishedPeriodicRuns, type PeriodicJobAllocation } from "./failed-runs";
import { describeError } from "../shared/errors";
import type { NomadClient } from "../shared/nomad";
import { fingerprintFailureCause, type Severity } from "./paging/conditions";
import type { PageStore } from "./paging/store";

/** Interval between checks. Well below the two minutes within which the operator must be alerted to a failed backup. */
const CHECK_INTERVAL_MS = 30_000;
/**
 * Time that a periodic job's run may wait for placement. It allows for a deploy, whose canaries may occupy the memory
 * that the run needs.
 */
const PLACEMENT_TIMEOUT_MS = 600_000;

export class PeriodicRunMonitor {
  private readonly pendingSince = new Map<string, number>();
  private checkedAt = -Infinity;

  /** @param jobs by periodic job ID, the alert severity for a failed run that did not report its own failure */
  constructor(
    private readonly jobs: Readonly<Record<string, Severity>>,
    private readonly nomad: NomadClient,
    private readonly runtime: ClockAndLogger,
    private readonly pages: PageStore,
  ) {}

  async check(): Promise<void> {
    const { steadyNow, log } = this.runtime;
    if (steadyNow() - this.checkedAt < CHECK_INTERVAL_MS) return;
    this.checkedAt = steadyNow();
    await this.reportRuns().catch((error: unknown) =>
      log("warning", `the periodic jobs' runs cannot be read: ${describeError(error)}`),
    );
  }

  /**
   * Returns the runs that Nomad has not placed in time, which block all later runs. Skips the backup jobs, which have
   * their own monitors.
   */
  private async findUnplaced(ids: readonly string[]): Promise<FinishedPeriodicJobRun[]> {
    const unplaced: FinishedPeriodicJobRun[] = [];
    for (const job of ids.filter((id) => !id.startsWith("gvfx-backup"))) {
      const since = this.pendingSince.get(job) ?? this.checkedAt;
      const pending = await this.nomad.countPendingRuns(job).catch((error: unknown) => {
        // Only log this error, so that the failed runs are still reported.
        this.runtime.log("warning", `the pending runs of ${job} cannot be read: ${describeError(error)}`);
        return Number(this.pendingSince.has(job));
      });
      if (pending > 0) this.pendingSince.set(job, since);
      else this.pendingSince.delete(job);
      const problem = `a run of ${job} has not started for 10 minutes, because no node has room for it`;
      if (pending > 0 && this.checkedAt - since > PLACEMENT_TIMEOUT_MS)
        unplaced.push({ job, problem, isReported: false, hasOwnError: false });
    }
    return unplaced;
  }

  private async reportRuns(): Promise<void> {
    const ids = Object.keys(this.jobs);
    const allocations = await this.nomad.listPeriodicAllocations<PeriodicJobAllocation>(ids);
    const unplaced = await this.findUnplaced(ids);
    const placed = ids.filter((id) => !unplaced.some(({ job }) => job === id));
    for (const { job, problem, cause, isReported, hasOwnError } of [
      ...unplaced,
      ...findLastFinishedPeriodicRuns(allocations, placed),
    ]) {
      const id = `failed-run:${job}`;
      if (problem === undefined) this.pages.resolve(id, `Resolved: a run of ${job} has completed`);
      else if (!(isReported && hasOwnError))
        this.pages.raise(id, "failed-run", {
          key: fingerprintFailureCause(cause ?? problem),
          severity: isReported ? "warning" : this.jobs[job],
          summary: `${problem}. See: gvfx logs ${job}`,
          facts: { job },
        });
    }
  }
}
