/**
 * Evaluates a system job when a healthy node does not run it: Nomad does not place it
 * again by itself (docs/decisions/0011-system-jobs.md).
 */
import { lives, newestByNode, reasonOf, type Allocation } from "./allocations";
import { describe } from "./http";
import type { NomadApi } from "./ledger";
import { looks } from "./looks";
import type { Reading } from "./metrics";
import { NomadJobs, type Job } from "./nomad-jobs";
import type { Runtime } from "./watch";

/** How often the alert about a job that stays down repeats. A guardian that has just taken over repeats it too. */
const REMIND_MS = 3_600_000;

export interface SystemJobSettings {
  ids: readonly string[];
  /** names of the app nodes, where the cluster has other clients */
  nodes?: readonly string[];
  /** no two looks are closer */
  lookIntervalMs: number;
  /** between the first evaluation of a place and the second; then twice as long each time */
  firstPauseMs: number;
  longestPauseMs: number;
  /** evaluations that did not help */
  alertAfter: number;
}

/** A node that lacks the job. Nomad forgets its last allocation after an hour. */
export interface Missing {
  node: string;
  name: string;
  allocation: Allocation | undefined;
}

/**
 * The state of a job on one node. Kept by node and not by allocation: each evaluation
 * makes a new allocation, and the count of tries must not begin again with it.
 */
export interface Place {
  tries: number;
  /** not evaluated before */
  dueAt: number;
  /** after the next try */
  pauseMs: number;
  /** when it was first seen running after its last failure */
  goodSince: number | undefined;
  /** when the alert that evaluations do not help was last sent */
  saidAt: number | undefined;
  /** why Nomad did not take the last evaluation */
  refused: string | undefined;
}

export class SystemJobs {
  private readonly nomad: NomadJobs;
  private readonly now: () => number;
  private readonly log: Runtime["log"];
  readonly look: () => Promise<void>;
  /** By job and node. */
  private readonly places: Map<string, Map<string, Place>>;
  /** Evaluations that Nomad took, by job. */
  private readonly evaluations: Map<string, number>;
  /** Number of healthy nodes that do not run the job, by job; absent while it is not known. */
  private readonly failed = new Map<string, number>();
  /** Why a job could not be looked at, as it was last logged. */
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

  /** Logs only a change: a Nomad without a leader would fill the log. */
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
   * Goes by nodes, not by allocations: a failed allocation says nothing of its node, and Nomad forgets it after an hour.
   * A node that is away or takes no work does not count: Nomad itself places the job there once the node is back.
   */
  private async missing(id: string): Promise<Missing[]> {
    const job = await this.nomad.job(id);
    // Not deployed, or stopped by an operator: none of it should run.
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

  /** Forgets a place that has run for the longest pause, and a place without an allocation. */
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

  /** Evaluates the job once, when that is due for any of its places. */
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
      // Counted before the call: a lost answer must not lead to a tight loop.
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

  /** For the metrics, by job. */
  reading(): Reading["systemJobs"] {
    return { evaluations: Object.fromEntries(this.evaluations), failed: Object.fromEntries(this.failed) };
  }
}

/**
 * Goes by the registered job: a deploy of data-plane alone moves the backup stream without a new guardian.
 * @returns whether a constraint keeps the job off that node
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
