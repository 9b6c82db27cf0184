/**
 * Brings back a service job that Nomad has given up. Nomad never retries a failed deployment. If the version that it went
 * back to fails of the same cause, the job stays down until an operator deploys it (docs/decisions/0017-given-up.md).
 */
import { lives, reasonOf } from "./allocations";
import { describe } from "./http";
import type { NomadApi } from "./ledger";
import { looks } from "./looks";
import { NomadJobs, type Deployment } from "./nomad-jobs";
import type { Runtime } from "./watch";

/** How often the alert about a job that stays down repeats. */
const REMIND_MS = 3_600_000;
/** Marks the version that a revert leaves, while the revert runs. */
const TAG = "gvfx-given-up";

export interface GivenUpSettings {
  ids: readonly string[];
  /** no two looks are closer */
  lookIntervalMs: number;
  /** between the first try and the second; then twice as long each time */
  firstPauseMs: number;
  longestPauseMs: number;
  /** tries that did not help */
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
  /** By job. */
  private readonly lost = new Map<string, Lost>();
  /** Versions that were run again, by job. */
  private readonly revivals: Map<string, number>;
  /** The version that was deployed last, by job. */
  private readonly deployed = new Map<string, number>();
  /** Why a job could not be looked at or brought back, as it was last logged. */
  private readonly trouble = new Map<string, string>();

  /** @param busy whether a procedure is within a planned downtime */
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
      // The first time only: a Nomad without a leader would fill the log.
      if (this.trouble.get(id) !== reason)
        this.log(
          "warning",
          `${id} cannot be checked or reverted, so it stays down if its deployment failed: ${reason}`,
        );
      this.trouble.set(id, reason);
    }
  }

  /** @param deployment the newest one, which failed */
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

  /** @param version the one that was given up */
  private async bringBack(id: string, version: number, why: string): Promise<void> {
    const { firstPauseMs, longestPauseMs, alertAfter, namespace } = this.settings;
    const now = this.now();
    const lost = this.lost.get(id) ?? { tries: 0, dueAt: -Infinity, pauseMs: firstPauseMs, saidAt: undefined };
    this.lost.set(id, lost);
    if (now < lost.dueAt || (await this.busy())) return;
    // Counted before the calls: a lost answer must not lead to a tight loop.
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

  /** For the metrics, by job. */
  reading(): Record<string, number> {
    return Object.fromEntries(this.revivals);
  }
}
