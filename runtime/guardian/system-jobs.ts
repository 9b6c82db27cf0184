/**
 * Forces an evaluation of a system job that is not running on a healthy node, because Nomad does not reschedule system
 * jobs (docs/decisions/0008-guardian-and-alerts.md).
 *
 * A timer on each node could do the same, but would need a Nomad token there.
 */
import { isLiveAllocation, newestAllocationPerNode, describeAllocationFailure } from "./allocations";
import type { Allocation, Job } from "../shared/nomad-types";
import { describeError } from "../shared/errors";
import { type NomadConnection, NomadClient } from "../shared/nomad";
import { createThrottledCheck } from "./throttled-check";
import type { MetricsSnapshot } from "./metrics";
import type { ClockAndLogger } from "./clock-and-logger";
import { fingerprintFailureCause, type AlertCondition } from "./paging/conditions";
import type { PageStore } from "./paging/store";

export interface SystemJobSettings {
  ids: readonly string[];
  /** Names of the app nodes. Set only if the Nomad cluster has other clients, which must be ignored. */
  nodes?: readonly string[];
  /** Minimum time between checks. */
  checkIntervalMs: number;
  /**
   * Delay between the first and second forced evaluations of a job that is not running on a node. It doubles after each
   * evaluation.
   */
  firstPauseMs: number;
  longestPauseMs: number;
  /** Number of unsuccessful evaluations after which the operator is alerted. */
  alertAfter: number;
}

/**
 * A node on which a system job is not running. `allocation` is its last allocation, which Nomad garbage-collects after
 * an hour.
 */
interface MissingPlacement {
  node: string;
  name: string;
  allocation: Allocation | undefined;
}

/**
 * Retry state of a system job on one node. Tracked per node, because each evaluation creates a new allocation, which
 * must not reset the attempt count.
 */
interface NodeRetryState {
  tries: number;
  /** Earliest time for the next evaluation. */
  dueAt: number;
  /** Delay to apply after the next evaluation. */
  pauseMs: number;
  /** When the job was first seen running after its last failure. */
  runningSince?: number;
  /** The error from the last evaluation request, if it failed. */
  evaluationError?: string;
}

export class SystemJobRescheduler {
  private readonly nomad: NomadClient;
  private readonly steadyNow: () => number;
  private readonly log: ClockAndLogger["log"];
  readonly check: () => Promise<void>;
  /** Retry state, by job ID and node ID. */
  private readonly retryStates: Map<string, Map<string, NodeRetryState>>;
  /** Number of evaluations that Nomad accepted, by job ID. */
  private readonly evaluations: Map<string, number>;
  /** Number of healthy nodes on which the job is not running, by job ID. Absent while unknown. */
  private readonly failed = new Map<string, number>();
  /** The last logged error from checking a job, by job ID. */
  private readonly lastErrors = new Map<string, string>();

  constructor(
    private readonly settings: SystemJobSettings & { namespace: string },
    nomad: NomadConnection,
    { steadyNow, log }: ClockAndLogger,
    private readonly pages: PageStore,
  ) {
    this.nomad = new NomadClient(nomad, settings.namespace);
    this.steadyNow = steadyNow;
    this.log = log;
    this.check = createThrottledCheck(settings.ids, settings.checkIntervalMs, steadyNow, (id) => this.checkJob(id));
    this.retryStates = new Map(settings.ids.map((id) => [id, new Map()]));
    this.evaluations = new Map(settings.ids.map((id) => [id, 0]));
  }

  private async checkJob(id: string): Promise<void> {
    try {
      const missing = await this.findMissingPlacements(id);
      this.failed.set(id, missing.length);
      this.logCheckError(id, undefined);
      this.report(id, missing);
      await this.evaluateIfDue(id, missing);
    } catch (error) {
      this.failed.delete(id);
      this.logCheckError(id, describeError(error));
    }
  }

  /**
   * Logs a job's check error, or its recovery, only when it changes. Otherwise a Nomad cluster without a leader would
   * fill the log.
   */
  private logCheckError(id: string, reason: string | undefined): void {
    const before = this.lastErrors.get(id);
    if (reason === before) return;
    if (reason === undefined) this.lastErrors.delete(id);
    else this.lastErrors.set(id, reason);
    this.log(
      reason === undefined ? "info" : "warning",
      reason === undefined
        ? `${id} can be checked again`
        : `${id} cannot be checked, so a failed allocation would not be replaced: ${reason}`,
    );
  }

  /**
   * Returns the schedulable nodes on which a job should run but does not. Starts from the node list, because a failed
   * allocation does not show its node's health and is garbage-collected after an hour. Down and ineligible nodes are
   * ignored, because Nomad places the job on them when they return.
   */
  private async findMissingPlacements(id: string): Promise<MissingPlacement[]> {
    const job = await this.nomad.job(id);
    // The job is not deployed, or an operator has stopped it, so no allocation should be running.
    if (!job || job.Type !== "system" || job.Stop) {
      this.pruneRetryStates(id, []);
      return [];
    }
    const newest = newestAllocationPerNode(await this.nomad.allocations(id));
    this.pruneRetryStates(id, newest);
    return (await this.nomad.listSchedulableNodes(this.settings.nodes))
      .filter(({ Name }) => !isNodeExcluded(job, Name))
      .map(({ ID, Name }) => ({ node: ID, name: Name, allocation: newest.find(({ NodeID }) => NodeID === ID) }))
      .filter(({ allocation }) => !allocation || !isLiveAllocation(allocation));
  }

  /** Deletes the retry state of nodes that have no allocation, or on which the job has run for `longestPauseMs`. */
  private pruneRetryStates(id: string, newest: readonly Allocation[]): void {
    const now = this.steadyNow();
    const places = this.retryStatesForJob(id);
    for (const [key, retry] of places) {
      const allocation = newest.find(({ NodeID }) => NodeID === key);
      if (!allocation) places.delete(key);
      else if (allocation.ClientStatus !== "running") retry.runningSince = undefined;
      else {
        retry.runningSince ??= now;
        if (now - retry.runningSince >= this.settings.longestPauseMs) places.delete(key);
      }
    }
  }

  private retryStatesForJob(id: string): Map<string, NodeRetryState> {
    const places = this.retryStates.get(id) ?? new Map<string, NodeRetryState>();
    this.retryStates.set(id, places);
    return places;
  }

  private retryStateOf(id: string, node: string): NodeRetryState {
    const places = this.retryStatesForJob(id);
    const retry = places.get(node) ?? { tries: 0, dueAt: -Infinity, pauseMs: this.settings.firstPauseMs };
    places.set(node, retry);
    return retry;
  }

  /** Evaluates the job once if a retry is due for any node on which it is not running. */
  private async evaluateIfDue(id: string, missing: readonly MissingPlacement[]): Promise<void> {
    const { longestPauseMs } = this.settings;
    const now = this.steadyNow();
    const due = missing
      .map((placement) => ({ lost: placement, place: this.retryStateOf(id, placement.node) }))
      .filter(({ place }) => now >= place.dueAt);
    if (due.length === 0) return;
    for (const { place: retry } of due) {
      // Count the attempt before the request, so that a lost response cannot cause a tight retry loop.
      retry.tries += 1;
      retry.dueAt = now + retry.pauseMs;
      retry.pauseMs = Math.min(2 * retry.pauseMs, longestPauseMs);
    }
    const refused = await this.nomad.evaluate(id).then(() => undefined, describeError);
    if (!refused) this.evaluations.set(id, (this.evaluations.get(id) ?? 0) + 1);
    for (const { lost: placement, place: retry } of due) {
      retry.evaluationError = refused;
      const what = `${id} is not running on ${placement.name}: ${describeMissingPlacement(placement)}, and Nomad does not reschedule system jobs`;
      this.log(
        refused ? "error" : "warning",
        `${what}: ${refused ? `it could not be evaluated (${refused})` : "evaluated"}, attempt ${retry.tries}; ` +
          `the next in ${Math.round((retry.dueAt - now) / 1000)} s at the earliest`,
      );
    }
  }

  /** Alerts on nodes where a system job stays down despite forced evaluations. A crash loop keeps the alert open. */
  private report(id: string, missing: readonly MissingPlacement[]): void {
    const { alertAfter, longestPauseMs } = this.settings;
    const open = this.pages.listOpenKeys(`job:${id}`);
    const conditions = missing.flatMap((placement) => {
      const retry = this.retryStateOf(id, placement.node);
      const openKey = open.findLast((key) => key === "" || key.startsWith(`${placement.name}:`));
      const hasNotHelped = retry.tries >= alertAfter && this.steadyNow() >= retry.dueAt;
      if (!hasNotHelped && openKey === undefined) return [];
      // Keep the alert's key if Nomad has garbage-collected the failed allocation, so that it does not notify again.
      const cause = placement.allocation && fingerprintFailureCause(describeAllocationFailure(placement.allocation));
      const key = (cause === undefined && openKey) || `${placement.name}:${cause ?? ""}`;
      return [{ key, ...this.describeFailure(id, placement, retry) }];
    });
    this.pages.report(`job:${id}`, conditions, {
      kind: "system-job",
      resolveAfterMs: longestPauseMs,
      describeRecovery: (key) => `Resolved: ${id} is no longer missing on ${key.split(":")[0] || "any node"}`,
    });
  }

  private describeFailure(id: string, placement: MissingPlacement, retry: NodeRetryState): AlertCondition {
    const { namespace } = this.settings;
    const tried = retry.evaluationError
      ? `could not be evaluated in ${retry.tries} attempts (${retry.evaluationError}). Fix: nomad job eval -namespace ${namespace} -force-reschedule ${id}`
      : `was evaluated ${retry.tries} times without success. ` +
        "See: nomad " +
        `${placement.allocation ? `alloc status -namespace ${namespace} ${placement.allocation.ID.slice(0, 8)}` : `job status -namespace ${namespace} ${id}`}`;
    const summary = `${id} is not running on ${placement.name}: ${describeMissingPlacement(placement)}; the job ${tried}`;
    const facts = { job: id, node: placement.name, allocation: placement.allocation?.ID ?? "none", tries: retry.tries };
    return { severity: "critical", summary, facts };
  }

  /** Returns the evaluation and failure counts by job ID, for the metrics. */
  collectMetrics(): MetricsSnapshot["systemJobs"] {
    return { evaluations: Object.fromEntries(this.evaluations), failed: Object.fromEntries(this.failed) };
  }
}

/**
 * Returns whether a job's constraints exclude a node. Uses the registered job rather than the settings, because
 * deploying only the data-plane stack moves the backup stream without redeploying the guardian.
 */
function isNodeExcluded(job: Job, node: string): boolean {
  return [job, ...(job.TaskGroups ?? [])]
    .flatMap(({ Constraints }) => Constraints ?? [])
    .some(
      ({ LTarget, Operand, RTarget }) => LTarget.includes("node.unique.name") && Operand === "!=" && RTarget === node,
    );
}

function describeMissingPlacement({ allocation }: MissingPlacement): string {
  return allocation
    ? `its allocation ${allocation.ID.slice(0, 8)} ${allocation.ClientStatus === "failed" ? "failed" : "terminated"} (${describeAllocationFailure(allocation)})`
    : "it has no allocation there";
}
