/**
 * Reverts a service job whose deployment failed. Nomad never retries a failed deployment, so if its automatic revert
 * fails for the same cause, the job would stay down until an operator deploys it
 * (docs/decisions/0008-guardian-and-alerts.md).
 */
import { isLiveAllocation, describeAllocationFailure } from "./allocations";
import { describeError } from "../shared/errors";
import { type NomadConnection, NomadClient } from "../shared/nomad";
import { createThrottledCheck } from "./throttled-check";
import type { Deployment } from "../shared/nomad-types";
import type { ClockAndLogger } from "./clock-and-logger";
import { fingerprintFailureCause } from "./paging/conditions";
import type { PageStore } from "./paging/store";

/**
 * How long a job must stay up before its alert resolves without a successful deployment, because the allocations of a
 * failed deployment may run for a while.
 */
const STABLE_AFTER_MS = 600_000;
/** Nomad version tag that marks the failed version for the duration of a revert. */
const FAILED_VERSION_TAG = "gvfx-given-up";

export interface FailedDeploymentSettings {
  ids: readonly string[];
  /** Minimum time between checks. */
  checkIntervalMs: number;
  /** Delay between the first and second revert attempts. It doubles after each attempt. */
  firstPauseMs: number;
  longestPauseMs: number;
  /** Number of unsuccessful attempts after which the operator is alerted. */
  alertAfter: number;
}

interface RevertRetryState {
  tries: number;
  dueAt: number;
  pauseMs: number;
}

export class FailedDeploymentReverter {
  private readonly nomad: NomadClient;
  private readonly steadyNow: () => number;
  private readonly log: ClockAndLogger["log"];
  readonly check: () => Promise<void>;
  /** Retry state of each job whose deployment failed, by job ID. */
  private readonly retries = new Map<string, RevertRetryState>();
  /** Number of reverts, by job ID. */
  private readonly reverts: Map<string, number>;
  /** Job version of the latest deployment, by job ID. */
  private readonly deployed = new Map<string, number>();
  /** The last logged error from checking or reverting a job, by job ID. */
  private readonly lastErrors = new Map<string, string>();

  /** @param isInDowntime Returns whether an operator's command has a planned downtime in effect. */
  constructor(
    private readonly settings: FailedDeploymentSettings & { namespace: string },
    nomad: NomadConnection,
    { steadyNow, log }: ClockAndLogger,
    private readonly pages: PageStore,
    private readonly isInDowntime: () => Promise<boolean>,
  ) {
    this.nomad = new NomadClient(nomad, settings.namespace);
    this.steadyNow = steadyNow;
    this.log = log;
    this.check = createThrottledCheck(settings.ids, settings.checkIntervalMs, steadyNow, (id) => this.checkJob(id));
    this.reverts = new Map(settings.ids.map((id) => [id, 0]));
  }

  private async checkJob(id: string): Promise<void> {
    try {
      const deployment = await this.nomad.deployment(id);
      if (deployment) this.deployed.set(id, deployment.JobVersion);
      if (deployment?.Status === "failed") await this.revertIfDown(id, deployment);
      else if (deployment?.Status === "successful") this.reportRecovery(id);
      // A running deployment may be another attempt that fails.
      else if (deployment?.Status !== "running") this.reportNotDown(id, "has no failed deployment");
      this.lastErrors.delete(id);
    } catch (error) {
      const reason = describeError(error);
      // Log each error only once. Otherwise a Nomad cluster without a leader would fill the log.
      if (this.lastErrors.get(id) !== reason)
        this.log(
          "warning",
          `${id} cannot be checked or reverted, so it stays down if its deployment failed: ${reason}`,
        );
      this.lastErrors.set(id, reason);
    }
  }

  /**
   * Reverts a job if it has too few live allocations.
   * @param deployment The job's latest deployment, which failed.
   */
  private async revertIfDown(id: string, deployment: Deployment): Promise<void> {
    const job = await this.nomad.job(id);
    // Do not revert a job that an operator has stopped, or of which a newer version is being deployed.
    if (!job || job.Stop) return this.reportNotDown(id, "is stopped");
    if (job.Version !== deployment.JobVersion) return;
    const allocations = await this.nomad.allocations(id);
    const wanted = job.TaskGroups.reduce((sum, { Count }) => sum + Count, 0);
    if (allocations.filter((it) => isLiveAllocation(it) && it.DesiredStatus === "run").length >= wanted)
      return this.reportNotDown(id, "has all its allocations");
    const [newest] = [...allocations].sort((a, b) => b.CreateIndex - a.CreateIndex);
    await this.revertWithBackoff(
      id,
      job.Version,
      newest ? describeAllocationFailure(newest) : deployment.StatusDescription,
    );
  }

  /**
   * Reverts a job to its last stable version if an attempt is due, and alerts if reverting does not help.
   * @param version The job version whose deployment failed.
   */
  private async revertWithBackoff(id: string, version: number, why: string): Promise<void> {
    const { firstPauseMs, longestPauseMs, alertAfter, namespace } = this.settings;
    const now = this.steadyNow();
    const retry: RevertRetryState = this.retries.get(id) ?? { tries: 0, dueAt: -Infinity, pauseMs: firstPauseMs };
    this.retries.set(id, retry);
    if (now < retry.dueAt || (await this.isInDowntime())) return;
    // Count the attempt before the requests, so that a lost response cannot cause a tight retry loop.
    retry.tries += 1;
    retry.dueAt = now + retry.pauseMs;
    retry.pauseMs = Math.min(2 * retry.pauseMs, longestPauseMs);
    const to = (await this.nomad.versions(id)).find((it) => it.Stable && it.Version !== version)?.Version;
    if (to === undefined || retry.tries > alertAfter) {
      const tried =
        to === undefined
          ? "it has no healthy version to revert to. Fix: gvfx deploy"
          : `the last healthy version is retried every ${Math.round(longestPauseMs / 1000)} s. See: gvfx why ${id}`;
      const summary = `${id} is unhealthy, and Nomad does not retry its failed deployment (${why}); ${tried}`;
      const facts = { job: id, namespace, tries: retry.tries };
      this.pages.raise(`job:${id}`, "given-up", {
        key: fingerprintFailureCause(why),
        severity: "critical",
        summary,
        facts,
      });
    }
    if (to === undefined) return;
    await this.nomad.revert(id, { from: version, to, tag: FAILED_VERSION_TAG });
    this.reverts.set(id, (this.reverts.get(id) ?? 0) + 1);
    this.log(
      "warning",
      `${id}: its deployment failed (${why}); reverted to the last healthy version, ${to}, attempt ${retry.tries}`,
    );
  }

  private reportRecovery(id: string): void {
    this.retries.delete(id);
    this.pages.resolve(`job:${id}`, `${id} is running again`);
  }

  private reportNotDown(id: string, state: string): void {
    this.pages.resolve(`job:${id}`, `Resolved: ${id} ${state}`, STABLE_AFTER_MS);
  }

  deployedVersions(): Record<string, number> {
    return Object.fromEntries(this.deployed);
  }

  /** Returns the number of reverts by job ID, for the metrics. */
  revertCounts(): Record<string, number> {
    return Object.fromEntries(this.reverts);
  }
}
