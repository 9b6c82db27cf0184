/**
 * Reverts a service job whose deployment failed. Nomad never retries a failed deployment, so if its automatic revert
 * fails for the same cause, the job would stay down until an operator deploys it (docs/decisions/0017-given-up.md).
 */
import { lives, reasonOf } from "./allocations";
import { describe } from "./http";
import type { NomadApi } from "./ledger";
import { looks } from "./looks";
import { NomadJobs, type Deployment } from "./nomad-jobs";
import type { Runtime } from "./watch";

/** Interval between repeated alerts about a job that stays down. */
const REMIND_MS = 3_600_000;
/** Nomad version tag that marks the failed version for the duration of a revert. */
const TAG = "gvfx-given-up";

export interface GivenUpSettings {
  ids: readonly string[];
  /** Minimum time between checks. */
  lookIntervalMs: number;
  /** Delay between the first and second revert attempts. It doubles after each attempt. */
  firstPauseMs: number;
  longestPauseMs: number;
  /** Number of unsuccessful attempts after which the operator is alerted. */
  alertAfter: number;
}

export interface Lost {
  tries: number;
  dueAt: number;
  pauseMs: number;
  saidAt: number | undefined;
}

export class GivenUpJobs {
  private readonly nomad: NomadJobs;
  private readonly now: () => number;
  private readonly log: Runtime["log"];
  readonly look: () => Promise<void>;
  /** Retry state of each job whose deployment failed, by job ID. */
  private readonly lost = new Map<string, Lost>();
  /** Number of reverts, by job ID. */
  private readonly revivals: Map<string, number>;
  /** Job version of the latest deployment, by job ID. */
  private readonly deployed = new Map<string, number>();
  /** The last logged error from checking or reverting a job, by job ID. */
  private readonly trouble = new Map<string, string>();

  /** @param isInDowntime Returns whether a procedure is within a planned downtime. */
  constructor(
    private readonly settings: GivenUpSettings & { namespace: string },
    nomad: NomadApi,
    { now, log }: Runtime,
    private readonly alert: (severity: string, summary: string, facts: Record<string, string | number>) => void,
    private readonly busy: () => Promise<boolean>,
  ) {
    this.nomad = new NomadJobs(nomad, settings.namespace);
    this.now = now;
    this.log = log;
    this.look = looks(settings.ids, settings.lookIntervalMs, now, (id) => this.lookAt(id));
    this.revivals = new Map(settings.ids.map((id) => [id, 0]));
  }

  private async lookAt(id: string): Promise<void> {
    try {
      const deployment = await this.nomad.deployment(id);
      if (deployment) this.deployed.set(id, deployment.JobVersion);
      if (deployment?.Status === "failed") await this.mend(id, deployment);
      else if (deployment?.Status === "successful") this.runsAgain(id);
      this.trouble.delete(id);
    } catch (error) {
      const reason = describe(error);
      // Log each error only once. Otherwise a Nomad cluster without a leader would fill the log.
      if (this.trouble.get(id) !== reason)
        this.log(
          "warning",
          `${id} cannot be checked or reverted, so it stays down if its deployment failed: ${reason}`,
        );
      this.trouble.set(id, reason);
    }
  }

  /**
   * Reverts a job if it has too few live allocations.
   * @param deployment The job's latest deployment, which failed.
   */
  private async mend(id: string, deployment: Deployment): Promise<void> {
    const job = await this.nomad.job(id);
    // An operator has stopped the job, or a newer version is being deployed.
    if (!job || job.Stop || job.Version !== deployment.JobVersion) return;
    const allocations = await this.nomad.allocations(id);
    const wanted = job.TaskGroups.reduce((sum, { Count }) => sum + Count, 0);
    if (allocations.filter((it) => lives(it) && it.DesiredStatus === "run").length >= wanted) return;
    const [newest] = [...allocations].sort((a, b) => b.CreateIndex - a.CreateIndex);
    await this.bringBack(id, job.Version, newest ? reasonOf(newest) : deployment.StatusDescription);
  }

  /**
   * Reverts a job to its last stable version if an attempt is due, and alerts if reverting does not help.
   * @param version The job version whose deployment failed.
   */
  private async bringBack(id: string, version: number, why: string): Promise<void> {
    const { firstPauseMs, longestPauseMs, alertAfter, namespace } = this.settings;
    const now = this.now();
    const lost = this.lost.get(id) ?? { tries: 0, dueAt: -Infinity, pauseMs: firstPauseMs, saidAt: undefined };
    this.lost.set(id, lost);
    if (now < lost.dueAt || (await this.busy())) return;
    // Count the attempt before the requests, so that a lost response cannot cause a tight retry loop.
    lost.tries += 1;
    lost.dueAt = now + lost.pauseMs;
    lost.pauseMs = Math.min(2 * lost.pauseMs, longestPauseMs);
    const to = (await this.nomad.versions(id)).find((it) => it.Stable && it.Version !== version)?.Version;
    if (
      (to === undefined || lost.tries > alertAfter) &&
      (lost.saidAt === undefined || now - lost.saidAt >= REMIND_MS)
    ) {
      lost.saidAt = now;
      const tried =
        to === undefined
          ? "it has no healthy version to revert to. Fix: gvfx deploy"
          : `the last healthy version is retried every ${Math.round(longestPauseMs / 1000)} s. See: gvfx why ${id}`;
      const summary = `${id} is unhealthy, and Nomad does not retry its failed deployment (${why}); ${tried}`;
      this.log("error", summary);
      this.alert("critical", summary, { job: id, namespace, tries: lost.tries });
    }
    if (to === undefined) return;
    await this.nomad.revert(id, { from: version, to, tag: TAG });
    this.revivals.set(id, (this.revivals.get(id) ?? 0) + 1);
    this.log(
      "warning",
      `${id}: its deployment failed (${why}); reverted to the last healthy version, ${to}, attempt ${lost.tries}`,
    );
  }

  private runsAgain(id: string): void {
    const lost = this.lost.get(id);
    this.lost.delete(id);
    if (lost?.saidAt === undefined) return;
    const summary = `${id} is running again`;
    this.log("info", summary);
    this.alert("info", summary, { job: id });
  }

  versions(): Record<string, number> {
    return Object.fromEntries(this.deployed);
  }

  /** Returns the number of reverts by job ID, for the metrics. */
  reading(): Record<string, number> {
    return Object.fromEntries(this.revivals);
  }
}
