/**
 * Runs the guardian's checks and repairs of Nomad jobs: system jobs and their versions, failed deployments, stuck
 * allocations and replica spread.
 */
import type { ProcedureClaimTracker } from "./claims";
import type { GuardianConfig } from "./config";
import type { ClockAndLogger } from "./clock-and-logger";
import { FailedDeploymentReverter } from "./failed-deployments";
import { NomadClient, type NomadConnection } from "../shared/nomad";
import type { MetricsSnapshot } from "./metrics";
import { ReplicaRebalancer } from "./rebalancer";
import { StuckAllocationReplacer } from "./stuck-allocations";
import { SystemJobRescheduler } from "./system-jobs";
import { createVersionSkewCheck } from "./version-skew-monitor";
import type { PageStore } from "./paging/store";

export class NomadJobRemediator {
  private readonly systemJobs: SystemJobRescheduler;
  private readonly checkVersions: () => Promise<void>;
  private readonly givenUpJobs: FailedDeploymentReverter;
  private readonly stuckAllocations: StuckAllocationReplacer;
  private readonly spread: ReplicaRebalancer;

  constructor(
    settings: GuardianConfig,
    nomad: NomadConnection,
    runtime: ClockAndLogger,
    claims: ProcedureClaimTracker,
    pages: PageStore,
  ) {
    this.systemJobs = new SystemJobRescheduler(
      { ...settings.systemJobs, namespace: settings.namespace },
      nomad,
      runtime,
      pages,
    );
    this.checkVersions = createVersionSkewCheck(
      { ids: settings.systemJobs.ids, namespace: settings.namespace },
      new NomadClient(nomad, settings.namespace),
      runtime,
      pages,
    );
    this.givenUpJobs = new FailedDeploymentReverter(
      { ...settings.givenUpJobs, namespace: settings.namespace },
      nomad,
      runtime,
      pages,
      async () => claims.isInDowntime(),
    );
    this.stuckAllocations = new StuckAllocationReplacer(
      { ...settings.givenUpJobs, namespace: settings.namespace },
      nomad,
      runtime,
      async () => claims.isInDowntime(),
    );
    this.spread = new ReplicaRebalancer(
      { ...settings.spread, namespace: settings.namespace },
      nomad,
      runtime,
      async () => claims.findConflict() !== undefined,
    );
  }

  /** Starts every check that is due, and does not wait for them. */
  startChecks(): void {
    void this.systemJobs.check();
    void this.checkVersions();
    void this.givenUpJobs.check();
    void this.stuckAllocations.checkJobs();
    void this.spread.check();
  }

  collectMetrics(): Pick<MetricsSnapshot, "systemJobs" | "revivals" | "spread" | "versions"> {
    return {
      systemJobs: this.systemJobs.collectMetrics(),
      revivals: this.givenUpJobs.revertCounts(),
      spread: this.spread.moveCounts(),
      versions: this.givenUpJobs.deployedVersions(),
    };
  }
}
