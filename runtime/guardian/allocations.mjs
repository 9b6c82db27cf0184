/** What a job's allocations say, as Nomad lists them. */
import { findOomKills, formatOomKill } from "./oom-kills.mjs";

/** An event can quote a whole answer of a registry. */
const LONGEST_REASON = 300;
/** A kill still explains an outage for this long after the task has restarted: the worker must first regain its lease. */
const RECENT_KILL_MS = 300_000;

/**
 * @typedef {object} Allocation as Nomad lists it
 * @property {string} ID
 * @property {string} Name
 * @property {string} JobID
 * @property {string} NodeID
 * @property {string} NodeName
 * @property {string} DesiredStatus
 * @property {string} ClientStatus
 * @property {string} [ClientDescription]
 * @property {number} CreateIndex
 * @property {Record<string, { State?: string, Events?: (import("./oom-kills.mjs").TaskEvent & { DisplayMessage?: string })[] | null }> | null} [TaskStates]
 */

/** The newest allocation of each node. @param {readonly Allocation[]} allocations @returns {Allocation[]} */
export function newestByNode(allocations) {
  /** @type {Map<string, Allocation>} */
  const newest = new Map();
  for (const allocation of allocations) if ((newest.get(allocation.NodeID)?.CreateIndex ?? -1) < allocation.CreateIndex) newest.set(allocation.NodeID, allocation);
  return [...newest.values()];
}

/** Whether it runs, is about to, or may run on a node that cannot be asked. @param {Allocation} allocation */
export const lives = ({ ClientStatus }) => ["running", "pending", "unknown"].includes(ClientStatus);

/** What it died of, as far as Nomad says. @param {Allocation} allocation */
export function reasonOf(allocation) {
  const kill = findOomKills(allocation).findLast(({ restarted, at }) => !restarted || Date.now() - at < RECENT_KILL_MS);
  if (kill) return formatOomKill(kill);
  const { ClientDescription, TaskStates } = allocation;
  const event = Object.values(TaskStates ?? {}).flatMap(({ Events }) => Events?.at(-1) ?? [])[0];
  const text = [ClientDescription, event && [event.Type, event.DisplayMessage].filter(Boolean).join(": ")].filter(Boolean).join("; ") || "Nomad reports no reason";
  return text.length > LONGEST_REASON ? `${text.slice(0, LONGEST_REASON)}…` : text;
}
