/** Alerts once on each failed run of a declared job, and stops a run that cannot start. */
import { REPORTED_RUNS_VARIABLE } from "../../contracts/declared-runs";
import { describeError } from "../shared/errors";
import type { NomadClient } from "../shared/nomad";
import type { ClockAndLogger } from "./clock-and-logger";
import { assessDeclaredRuns, type DeclaredRun, type DeclaredRunAllocation, formatRunFailure } from "./declared-runs";
import type { OpenPage, PageSource } from "./open-pages";

const CHECK_INTERVAL_MS = 30_000;
/** A job that keeps failing for one cause alerts once in this time. */
const REMINDER_SECONDS = 86_400;

export type DeclaredJobSettings = Readonly<Record<string, { readonly severity: string; readonly paused: boolean }>>;

/** Stored in Nomad, because the guardian may be lost with a run's node, and Nomad forgets a run after hours. */
interface JobState {
  /** Launch times of the failed runs that have been handled. */
  readonly handled: readonly number[];
  readonly open?: {
    readonly summary: string;
    readonly cause: string;
    readonly alertedRun: number;
    readonly lastRun: number;
  };
}

type Nomad = Pick<
  NomadClient,
  "listPeriodicAllocations" | "listBlockedRuns" | "stopRun" | "readVariable" | "writeVariable"
>;

export class DeclaredRunMonitor implements PageSource {
  private states: Readonly<Record<string, JobState>> = {};
  private stored: string | undefined;
  private checkedAt = -Infinity;

  constructor(
    private readonly jobs: DeclaredJobSettings,
    private readonly nomad: Nomad,
    private readonly runtime: ClockAndLogger,
    private readonly alert: (severity: string, summary: string, facts: object) => void,
  ) {}

  async check(): Promise<void> {
    const { now, log } = this.runtime;
    if (Object.keys(this.jobs).length === 0 || Math.abs(now() - this.checkedAt) < CHECK_INTERVAL_MS) return;
    this.checkedAt = now();
    await this.checkRuns().catch((error: unknown) =>
      log("warning", `the declared jobs' runs cannot be checked: ${describeError(error)}`),
    );
  }

  listOpenPages(): OpenPage[] {
    return Object.entries(this.jobs).flatMap(([job, { severity, paused }]) => {
      const open = this.states[job]?.open;
      return open && !paused ? [{ id: `failed-run:${job}`, severity, summary: open.summary }] : [];
    });
  }

  private async checkRuns(): Promise<void> {
    const ids = Object.keys(this.jobs);
    const blocked = await this.nomad.listBlockedRuns(ids);
    const allocations = await this.nomad.listPeriodicAllocations<DeclaredRunAllocation>(ids);
    if (this.stored === undefined) {
      const stored = (await this.nomad.readVariable(REPORTED_RUNS_VARIABLE))?.Items?.jobs ?? "{}";
      [this.states, this.stored] = [JSON.parse(stored), stored];
    }
    const runs = ids.map((job) => assessDeclaredRuns(job, allocations, blocked, this.checkedAt));
    this.states = Object.fromEntries(ids.map((job, index) => [job, this.reportRuns(job, runs[index])]));
    for (const { id } of runs.flat().filter(({ isOverdue }) => isOverdue)) await this.nomad.stopRun(id);

    const jobs = JSON.stringify(this.states);
    if (jobs !== this.stored) await this.nomad.writeVariable(REPORTED_RUNS_VARIABLE, { jobs });
    this.stored = jobs;
  }

  private reportRuns(job: string, runs: readonly DeclaredRun[]): JobState {
    let open = this.states[job]?.open;
    for (const { launchedAt, hasSucceeded, failure } of runs) {
      if (hasSucceeded && open && launchedAt >= open.lastRun) {
        open = undefined;
        this.alert("info", `Resolved: a run of ${job} has completed`, { job });
      }
      if (!failure || this.states[job]?.handled.includes(launchedAt)) continue;
      const summary = `${formatRunFailure(job, failure)}. See: gvfx logs ${job}`;
      if (failure.isDeliberate) this.alert("warning", summary, { job });
      else if (open?.cause === failure.cause && launchedAt - open.alertedRun < REMINDER_SECONDS)
        open = { ...open, lastRun: launchedAt };
      else {
        open = { summary, cause: failure.cause, alertedRun: launchedAt, lastRun: launchedAt };
        this.runtime.log("error", summary);
        this.alert(this.jobs[job].severity, summary, { job });
      }
    }
    // A run stays handled while it changes state, as when it is being stopped.
    const handled = runs.filter(({ failure, launchedAt }) => failure || this.states[job]?.handled.includes(launchedAt));
    return { handled: handled.map(({ launchedAt }) => launchedAt), open };
  }
}
