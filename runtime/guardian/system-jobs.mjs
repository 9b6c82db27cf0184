/**
 * Evaluates a system job when a healthy node does not run it: Nomad does not place it
 * again by itself (docs/decisions/0011-system-jobs.md).
 */
import { lives, newestByNode, reasonOf } from "./allocations.mjs";
import { describe } from "./http.mjs";
import { looks } from "./looks.mjs";
import { NomadJobs } from "./nomad-jobs.mjs";

/** @typedef {import("./allocations.mjs").Allocation} Allocation */

/** How often the alert about a job that stays down repeats. A guardian that has just taken over repeats it too. */
const REMIND_MS = 3_600_000;

/**
 * @typedef {object} SystemJobSettings
 * @property {readonly string[]} ids
 * @property {readonly string[]} [nodes] names of the app nodes, where the cluster has other clients
 * @property {number} lookIntervalMs no two looks are closer
 * @property {number} firstPauseMs between the first evaluation of a place and the second; then twice as long each time
 * @property {number} longestPauseMs
 * @property {number} alertAfter evaluations that did not help
 */
/** A node that lacks the job. Nomad forgets its last allocation after an hour. @typedef { { node: string, name: string, allocation: Allocation | undefined }} Missing */
/**
 * The state of a job on one node. Kept by node and not by allocation: each evaluation
 * makes a new allocation, and the count of tries must not begin again with it.
 * @typedef {object} Place
 * @property {number} tries
 * @property {number} dueAt not evaluated before
 * @property {number} pauseMs after the next try
 * @property {number | undefined} goodSince when it was first seen running after its last failure
 * @property {number | undefined} saidAt when the alert that evaluations do not help was last sent
 * @property {string | undefined} refused why Nomad did not take the last evaluation
 */

export class SystemJobs {
  /**
   * @param {SystemJobSettings & { namespace: string }} settings @param {import("./ledger.mjs").NomadApi} nomad
   * @param { { now: () => number, log: (level: string, message: string) => void }} runtime
   * @param {(severity: string, summary: string, facts: Record<string, string | number>) => void} alert
   */
  constructor(settings, nomad, { now, log }, alert) {
    this.settings = settings;
    this.nomad = new NomadJobs(nomad, settings.namespace);
    this.now = now;
    this.log = log;
    this.alert = alert;
    this.look = looks(settings.ids, settings.lookIntervalMs, now, (id) => this.lookAt(id));
    /** By job and node. @type {Map<string, Map<string, Place>>} */
    this.places = new Map(settings.ids.map((id) => [id, new Map()]));
    /** Evaluations that Nomad took, by job. @type {Map<string, number>} */
    this.evaluations = new Map(settings.ids.map((id) => [id, 0]));
    /** Number of healthy nodes that do not run the job, by job; absent while it is not known. @type {Map<string, number>} */
    this.failed = new Map();
    /** Why a job could not be looked at, as it was last logged. @type {Map<string, string>} */
    this.unread = new Map();
  }

  /** @param {string} id */
  async lookAt(id) {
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

  /** Logs only a change: a Nomad without a leader would fill the log. @param {string} id @param {string | undefined} reason */
  readable(id, reason) {
    const before = this.unread.get(id);
    if (reason === before) return;
    if (reason === undefined) this.unread.delete(id);
    else this.unread.set(id, reason);
    this.log(reason === undefined ? "info" : "warning", reason === undefined ? `${id} can be checked again` : `${id} cannot be checked, so a failed allocation would not be replaced: ${reason}`);
  }

  /**
   * Goes by nodes, not by allocations: a failed allocation says nothing of its node, and Nomad forgets it after an hour.
   * A node that is away or takes no work does not count: Nomad itself places the job there once the node is back.
   * @param {string} id @returns {Promise<Missing[]>}
   */
  async missing(id) {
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

  /** Forgets a place that has run for the longest pause, and a place without an allocation. @param {string} id @param {readonly Allocation[]} newest */
  forget(id, newest) {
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

  /** @param {string} id */
  placesOf(id) {
    const places = this.places.get(id) ?? new Map();
    this.places.set(id, places);
    return places;
  }

  /** Evaluates the job once, when that is due for any of its places. @param {string} id @param {readonly Missing[]} missing */
  async mend(id, missing) {
    const { firstPauseMs, longestPauseMs, alertAfter } = this.settings;
    const now = this.now();
    const places = this.placesOf(id);
    const due = missing.flatMap((lost) => {
      /** @type {Place} */
      const place = places.get(lost.node) ?? { tries: 0, dueAt: -Infinity, pauseMs: firstPauseMs, goodSince: undefined, saidAt: undefined, refused: undefined };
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
      this.log(refused ? "error" : "warning", `${what}: ${refused ? `it could not be evaluated (${refused})` : "evaluated"}, attempt ${place.tries}; the next in ${Math.round((place.dueAt - now) / 1000)} s at the earliest`);
    }
  }

  /** @param {string} id @param {Missing} lost @param {Place} place */
  sayItDoesNotHelp(id, lost, place) {
    const now = this.now();
    if (place.saidAt !== undefined && now - place.saidAt < REMIND_MS) return;
    place.saidAt = now;
    const { namespace } = this.settings;
    const tried = place.refused ? `could not be evaluated in ${place.tries} attempts (${place.refused}). Fix: nomad job eval -namespace ${namespace} -force-reschedule ${id}` : `was evaluated ${place.tries} times without success. See: nomad ${lost.allocation ? `alloc status -namespace ${namespace} ${lost.allocation.ID.slice(0, 8)}` : `job status -namespace ${namespace} ${id}`}`;
    const summary = `${id} is not running on ${lost.name}: ${whyNot(lost)}; the job ${tried}`;
    this.log("error", summary);
    this.alert("critical", summary, { job: id, node: lost.name, allocation: lost.allocation?.ID ?? "none", tries: place.tries });
  }

  /** For the metrics, by job. @returns {import("./metrics.mjs").Reading["systemJobs"]} */
  reading() {
    return { evaluations: Object.fromEntries(this.evaluations), failed: Object.fromEntries(this.failed) };
  }
}

/**
 * Goes by the registered job: a deploy of data-plane alone moves the backup stream without a new guardian.
 * @param {import("./nomad-jobs.mjs").Job} job @param {string} node @returns {boolean} whether a constraint keeps the job off that node
 */
function excludes(job, node) {
  return [job, ...(job.TaskGroups ?? [])]
    .flatMap(({ Constraints }) => Constraints ?? [])
    .some(({ LTarget, Operand, RTarget }) => LTarget.includes("node.unique.name") && Operand === "!=" && RTarget === node);
}

/** @param {Missing} lost */
function whyNot({ allocation }) {
  return allocation ? `its allocation ${allocation.ID.slice(0, 8)} ${allocation.ClientStatus === "failed" ? "failed" : "terminated"} (${reasonOf(allocation)})` : "it has no allocation there";
}
