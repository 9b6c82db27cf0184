/** Reports failed runs of the batch jobs declared in the environment's `app.jobs`, and stops runs that cannot start. */
import { REPORTED_FAILED_RUNS_VARIABLE } from "../../contracts/declared-runs";
import { describeError } from "../shared/errors";
import type { NomadClient } from "../shared/nomad";
import type { ClockAndLogger } from "./clock-and-logger";
import {
  assessAppBatchJobRuns,
  type AppBatchJobRun,
  type AppBatchJobAllocation,
  formatBatchJobRunFailure,
  listAppBatchJobRunTimes,
} from "./declared-runs";
import { fingerprintFailureCause, type Severity } from "./paging/conditions";
import type { PageStore } from "./paging/store";
import type { PersistedMonitorState } from "./state";
import { createThrottledCheck } from "./throttled-check";
import { EventAges } from "./timestamp-ages";

const CHECK_INTERVAL_MS = 30_000;

export type AppBatchJobAlertSettings = Readonly<
  Record<string, { readonly severity: Severity; readonly paused: boolean }>
>;
type SeenRuns = NonNullable<PersistedMonitorState["runs"]>;
type Nomad = Pick<NomadClient, "listPeriodicAllocations" | "listBlockedRuns" | "stopRun" | "readVariable">;

export class AppBatchJobMonitor {
  readonly check: () => Promise<void>;
  private readonly ages: EventAges;

  constructor(
    private readonly jobs: AppBatchJobAlertSettings,
    private readonly nomad: Nomad,
    runtime: ClockAndLogger,
    private readonly pages: PageStore,
    private readonly memory: PersistedMonitorState,
  ) {
    this.ages = new EventAges(runtime);
    this.check = createThrottledCheck(Object.keys(jobs).slice(0, 1), CHECK_INTERVAL_MS, runtime.steadyNow, () =>
      this.checkRuns().catch((error: unknown) =>
        runtime.log("warning", `the declared jobs' runs cannot be checked: ${describeError(error)}`),
      ),
    );
  }

  private async checkRuns(): Promise<void> {
    const ids = Object.keys(this.jobs);
    const blocked = await this.nomad.listBlockedRuns(ids);
    const allocations = await this.nomad.listPeriodicAllocations<AppBatchJobAllocation>(ids);
    const seen = this.memory.runs ?? (await this.readEarlierRuns());
    const ageOf = this.ages.observe(listAppBatchJobRunTimes(allocations, blocked));
    const runs = ids.map((job) => assessAppBatchJobRuns(job, allocations, blocked, ageOf));
    this.memory.runs = Object.fromEntries(ids.map((job, index) => [job, this.reportRuns(job, runs[index], seen[job])]));
    for (const { id } of runs.flat().filter(({ isOverdue }) => isOverdue)) await this.nomad.stopRun(id);
  }

  /**
   * Reads which job runs have already been alerted on, from the separate Nomad variable in which release 1.2.0 stored
   * them.
   */
  private async readEarlierRuns(): Promise<SeenRuns> {
    const stored = (await this.nomad.readVariable(REPORTED_FAILED_RUNS_VARIABLE))?.Items?.jobs ?? "{}";
    const jobs = Object.entries<{ handled: number[]; open?: { lastRun: number } }>(JSON.parse(stored));
    return Object.fromEntries(jobs.map(([job, { handled, open }]) => [job, { handled, lastFailed: open?.lastRun }]));
  }

  private reportRuns(
    job: string,
    runs: readonly AppBatchJobRun[],
    seen: SeenRuns[string] | undefined,
  ): SeenRuns[string] {
    const [id, facts, { severity, paused }] = [`failed-run:${job}`, { job }, this.jobs[job]];
    let lastFailed = seen?.lastFailed;
    for (const { launchedAt, hasSucceeded, failure } of runs) {
      if (hasSucceeded && launchedAt >= (lastFailed ?? 0))
        this.pages.resolve(id, `Resolved: a run of ${job} has completed`);
      if (!failure || seen?.handled.includes(launchedAt)) continue;
      const summary = `${formatBatchJobRunFailure(job, failure)}. See: gvfx logs ${job}`;
      if (failure.isDeliberate || paused) {
        this.pages.notify({
          kind: "failed-run",
          severity: failure.isDeliberate ? "warning" : severity,
          summary,
          facts,
        });
        continue;
      }
      lastFailed = launchedAt;
      this.pages.raise(id, "failed-run", { key: fingerprintFailureCause(failure.cause), severity, summary, facts });
    }
    // Keep an already reported run in `handled` even while Nomad shows no failure for it (as while it is stopping), so
    // that it causes only one alert.
    const handled = runs.filter(({ failure, launchedAt }) => failure || seen?.handled.includes(launchedAt));
    return { handled: handled.map(({ launchedAt }) => launchedAt), lastFailed };
  }
}
