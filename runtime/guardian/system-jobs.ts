/**
 * Forces an evaluation of a system job that is not running on a healthy node, because Nomad does not reschedule system
 * jobs (docs/decisions/0011-system-jobs.md).
 */
import { lives, newestByNode, reasonOf, type Allocation } from "./allocations";
import { describe } from "./http";
import type { NomadApi } from "./ledger";
import { looks } from "./looks";
import type { Reading } from "./metrics";
import { NomadJobs, type Job } from "./nomad-jobs";
import type { Runtime } from "./watch";

/** Interval between repeated alerts about a job that stays down. A newly started guardian also repeats the alert. */
const REMIND_MS = 3_600_000;

export interface SystemJobSettings {
  ids: readonly string[];
  /** Names of the app nodes, if the cluster has other clients. */
  nodes?: readonly string[];
  /** Minimum time between checks. */
  lookIntervalMs: number;
  /** Delay between the first and second evaluations for a node. It doubles after each evaluation. */
  firstPauseMs: number;
  longestPauseMs: number;
  /** Number of unsuccessful evaluations after which the operator is alerted. */
  alertAfter: number;
}

/**
 * A node on which a system job is not running. `allocation` is its last allocation, which Nomad garbage-collects after
 * an hour.
 */
export interface Missing {
  node: string;
  name: string;
  allocation: Allocation | undefined;
}

/**
 * Retry state of a system job on one node. Tracked per node, because each evaluation creates a new allocation, which
 * must not reset the attempt count.
 */
export interface Place {
  tries: number;
  /** Earliest time for the next evaluation. */
  dueAt: number;
  /** Delay to apply after the next evaluation. */
  pauseMs: number;
  /** When the job was first seen running after its last failure. */
  goodSince: number | undefined;
  /** When the operator was last alerted that evaluations are not helping. */
  saidAt: number | undefined;
  /** The error from the last evaluation request, if it failed. */
  refused: string | undefined;
}

export class SystemJobs {
  private readonly nomad: NomadJobs;
  private readonly now: () => number;
  private readonly log: Runtime["log"];
  readonly look: () => Promise<void>;
  /** Retry state, by job ID and node ID. */
  private readonly places: Map<string, Map<string, Place>>;
  /** Number of evaluations that Nomad accepted, by job ID. */
  private readonly evaluations: Map<string, number>;
  /** Number of healthy nodes on which the job is not running, by job ID. Absent while unknown. */
  private readonly failed = new Map<string, number>();
  /** The last logged error from checking a job, by job ID. */
  private readonly unread = new Map<string, string>();

  constructor(
    private readonly settings: SystemJobSettings & { namespace: string },
    nomad: NomadApi,
    { now, log }: Runtime,
    private readonly alert: (severity: string, summary: string, facts: Record<string, string | number>) => void,
  ) {
    this.nomad = new NomadJobs(nomad, settings.namespace);
    this.now = now;
    this.log = log;
    this.look = looks(settings.ids, settings.lookIntervalMs, now, (id) => this.lookAt(id));
    this.places = new Map(settings.ids.map((id) => [id, new Map()]));
    this.evaluations = new Map(settings.ids.map((id) => [id, 0]));
  }

  private async lookAt(id: string): Promise<void> {
    try {
      const missing = await this.missing(id);
      this.failed.set(id, missing.length);
      this.readable(id, undefined);
      await this.mend(id, missing);
    } catch (error) {
      this.failed.delete(id);
      this.readable(id, describe(error));
    }
  }

  /**
   * Logs a job's check error, or its recovery, only when it changes. Otherwise a Nomad cluster without a leader would
   * fill the log.
   */
  private readable(id: string, reason: string | undefined): void {
    const before = this.unread.get(id);
    if (reason === before) return;
    if (reason === undefined) this.unread.delete(id);
    else this.unread.set(id, reason);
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
  private async missing(id: string): Promise<Missing[]> {
    const job = await this.nomad.job(id);
    // The job is not deployed, or an operator has stopped it, so no allocation should be running.
    if (!job || job.Type !== "system" || job.Stop) {
      this.forget(id, []);
      return [];
    }
    const newest = newestByNode(await this.nomad.allocations(id));
    this.forget(id, newest);
    return (await this.nomad.takingNodes(this.settings.nodes))
      .filter(({ Name }) => !excludes(job, Name))
      .map(({ ID, Name }) => ({ node: ID, name: Name, allocation: newest.find(({ NodeID }) => NodeID === ID) }))
      .filter(({ allocation }) => !allocation || !lives(allocation));
  }

  /**
   * Deletes the retry state of nodes that have no allocation, or on which the job has run for `longestPauseMs`. Reports
   * the recovery if the failure was alerted.
   */
  private forget(id: string, newest: readonly Allocation[]): void {
    const now = this.now();
    const places = this.placesOf(id);
    for (const [key, place] of places) {
      const allocation = newest.find(({ NodeID }) => NodeID === key);
      if (!allocation) places.delete(key);
      else if (allocation.ClientStatus !== "running") place.goodSince = undefined;
      else {
        place.goodSince ??= now;
        if (now - place.goodSince < this.settings.longestPauseMs) continue;
        places.delete(key);
        if (place.saidAt === undefined) continue;
        const summary = `${id} has been running again on ${allocation.NodeName} for ${Math.round((now - place.goodSince) / 60_000)} min`;
        this.log("info", summary);
        this.alert("info", summary, { job: id, node: allocation.NodeName, allocation: allocation.ID });
      }
    }
  }

  private placesOf(id: string): Map<string, Place> {
    const places = this.places.get(id) ?? new Map<string, Place>();
    this.places.set(id, places);
    return places;
  }

  /** Evaluates the job once if a retry is due for any node on which it is not running. */
  private async mend(id: string, missing: readonly Missing[]): Promise<void> {
    const { firstPauseMs, longestPauseMs, alertAfter } = this.settings;
    const now = this.now();
    const places = this.placesOf(id);
    const due = missing.flatMap((lost) => {
      const place: Place = places.get(lost.node) ?? {
        tries: 0,
        dueAt: -Infinity,
        pauseMs: firstPauseMs,
        goodSince: undefined,
        saidAt: undefined,
        refused: undefined,
      };
      places.set(lost.node, place);
      return now < place.dueAt ? [] : [{ lost, place }];
    });
    if (due.length === 0) return;
    for (const { lost, place } of due) {
      if (place.tries >= alertAfter) this.sayItDoesNotHelp(id, lost, place);
      // Count the attempt before the request, so that a lost response cannot cause a tight retry loop.
      place.tries += 1;
      place.dueAt = now + place.pauseMs;
      place.pauseMs = Math.min(2 * place.pauseMs, longestPauseMs);
    }
    const refused = await this.nomad.evaluate(id).then(() => undefined, describe);
    if (!refused) this.evaluations.set(id, (this.evaluations.get(id) ?? 0) + 1);
    for (const { lost, place } of due) {
      place.refused = refused;
      const what = `${id} is not running on ${lost.name}: ${whyNot(lost)}, and Nomad does not reschedule system jobs`;
      this.log(
        refused ? "error" : "warning",
        `${what}: ${refused ? `it could not be evaluated (${refused})` : "evaluated"}, attempt ${place.tries}; the next in ${Math.round((place.dueAt - now) / 1000)} s at the earliest`,
      );
    }
  }

  private sayItDoesNotHelp(id: string, lost: Missing, place: Place): void {
    const now = this.now();
    if (place.saidAt !== undefined && now - place.saidAt < REMIND_MS) return;
    place.saidAt = now;
    const { namespace } = this.settings;
    const tried = place.refused
      ? `could not be evaluated in ${place.tries} attempts (${place.refused}). Fix: nomad job eval -namespace ${namespace} -force-reschedule ${id}`
      : `was evaluated ${place.tries} times without success. See: nomad ${lost.allocation ? `alloc status -namespace ${namespace} ${lost.allocation.ID.slice(0, 8)}` : `job status -namespace ${namespace} ${id}`}`;
    const summary = `${id} is not running on ${lost.name}: ${whyNot(lost)}; the job ${tried}`;
    this.log("error", summary);
    this.alert("critical", summary, {
      job: id,
      node: lost.name,
      allocation: lost.allocation?.ID ?? "none",
      tries: place.tries,
    });
  }

  /** Returns the evaluation and failure counts by job ID, for the metrics. */
  reading(): Reading["systemJobs"] {
    return { evaluations: Object.fromEntries(this.evaluations), failed: Object.fromEntries(this.failed) };
  }
}

/**
 * Returns whether a job's constraints exclude a node. Uses the registered job rather than the settings, because
 * deploying only the data-plane stack moves the backup stream without redeploying the guardian.
 */
function excludes(job: Job, node: string): boolean {
  return [job, ...(job.TaskGroups ?? [])]
    .flatMap(({ Constraints }) => Constraints ?? [])
    .some(
      ({ LTarget, Operand, RTarget }) => LTarget.includes("node.unique.name") && Operand === "!=" && RTarget === node,
    );
}

function whyNot({ allocation }: Missing): string {
  return allocation
    ? `its allocation ${allocation.ID.slice(0, 8)} ${allocation.ClientStatus === "failed" ? "failed" : "terminated"} (${reasonOf(allocation)})`
    : "it has no allocation there";
}
