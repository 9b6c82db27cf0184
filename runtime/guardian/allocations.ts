/** What a job's allocations say, as Nomad lists them. */
import { findOomKills, formatOomKill, type TaskEvent } from "./oom-kills";

/** An event can quote a whole answer of a registry. */
const LONGEST_REASON = 300;
/** A kill still explains an outage for this long after the task has restarted: the worker must first regain its lease. */
const RECENT_KILL_MS = 300_000;

/** as Nomad lists it */
export interface Allocation {
  ID: string;
  Name: string;
  JobID: string;
  NodeID: string;
  NodeName: string;
  DesiredStatus: string;
  ClientStatus: string;
  ClientDescription?: string;
  CreateIndex: number;
  TaskStates?: Record<string, { State?: string; Events?: (TaskEvent & { DisplayMessage?: string })[] | null }> | null;
}

/** The newest allocation of each node. */
export function newestByNode(allocations: readonly Allocation[]): Allocation[] {
  const newest: Map<string, Allocation> = new Map();
  for (const allocation of allocations)
    if ((newest.get(allocation.NodeID)?.CreateIndex ?? -1) < allocation.CreateIndex)
      newest.set(allocation.NodeID, allocation);
  return [...newest.values()];
}

/** Whether it runs, is about to, or may run on a node that cannot be asked. */
export const lives = ({ ClientStatus }: Allocation): boolean =>
  ["running", "pending", "unknown"].includes(ClientStatus);

/** What it died of, as far as Nomad says. */
export function reasonOf(allocation: Allocation): string {
  const kill = findOomKills(allocation).findLast(({ restarted, at }) => !restarted || Date.now() - at < RECENT_KILL_MS);
  if (kill) return formatOomKill(kill);
  const { ClientDescription, TaskStates } = allocation;
  const event = Object.values(TaskStates ?? {}).flatMap(({ Events }) => Events?.at(-1) ?? [])[0];
  const text =
    [ClientDescription, event && [event.Type, event.DisplayMessage].filter(Boolean).join(": ")]
      .filter(Boolean)
      .join("; ") || "Nomad reports no reason";
  return text.length > LONGEST_REASON ? `${text.slice(0, LONGEST_REASON)}…` : text;
}
