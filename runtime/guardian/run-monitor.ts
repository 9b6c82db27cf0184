/** Alerts on a failed run of a periodic job, unless the run has reported the failure and its cause itself. */
import type { ClockAndLogger } from "./clock-and-logger";
import { findLastRuns, type RunAllocation } from "./failed-runs";
import { describeError } from "../shared/errors";
import type { NomadClient } from "../shared/nomad";

/** Leaves most of the two minutes in which a failed backup must page. */
const CHECK_INTERVAL_MS = 30_000;

export class PeriodicRunMonitor {
  /** Severity of the alert that was sent, by job. */
  private readonly alerted = new Map<string, string>();
  private checkedAt = -Infinity;

  /** @param jobs the severity of an unreported failure, by job */
  constructor(
    private readonly jobs: Readonly<Record<string, string>>,
    private readonly nomad: NomadClient,
    private readonly runtime: ClockAndLogger,
    private readonly alert: (severity: string, summary: string, facts: object) => void,
  ) {}

  async check(): Promise<void> {
    const { now, log } = this.runtime;
    if (Math.abs(now() - this.checkedAt) < CHECK_INTERVAL_MS) return;
    this.checkedAt = now();
    await this.updateAlerts().catch((error: unknown) =>
      log("warning", `the periodic jobs' runs cannot be read: ${describeError(error)}`),
    );
  }

  private async updateAlerts(): Promise<void> {
    const ids = Object.keys(this.jobs);
    const allocations = await this.nomad.listPeriodicAllocations<RunAllocation>(ids);
    for (const { job, problem, isReported, hasOwnError } of findLastRuns(allocations, ids)) {
      const severity = isReported ? "warning" : this.jobs[job];
      if (problem === undefined) {
        if (this.alerted.delete(job)) this.alert("info", `Resolved: a run of ${job} has completed`, { job });
      } else if (!(isReported && hasOwnError) && !["critical", severity].includes(this.alerted.get(job) ?? "")) {
        this.alerted.set(job, severity);
        this.runtime.log("error", problem);
        this.alert(severity, `${problem}. See: gvfx logs ${job}`, { job });
      }
    }
  }
}
