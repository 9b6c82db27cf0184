/** Interprets the entries of Nomad's allocation list. */
import { findOomKills, formatOomKill, type TaskEvent } from "./oom-kills";

/** Maximum length of a failure reason, because a task event can quote an image registry's entire response. */
const MAX_REASON_LENGTH = 300;
/**
 * How long an out-of-memory kill is still reported as the cause of an outage after the task has restarted. The outage
 * outlasts the restart, because a restarted worker must first regain its lease.
 */
const RECENT_OOM_KILL_MS = 300_000;

/** An entry of Nomad's allocation list. */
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

/** Returns the newest allocation on each node. */
export function newestAllocationPerNode(allocations: readonly Allocation[]): Allocation[] {
  const newest: Map<string, Allocation> = new Map();
  for (const allocation of allocations)
    if ((newest.get(allocation.NodeID)?.CreateIndex ?? -1) < allocation.CreateIndex)
      newest.set(allocation.NodeID, allocation);
  return [...newest.values()];
}

/** Returns whether an allocation is running, is pending, or may still be running on an unreachable node. */
export const isLiveAllocation = ({ ClientStatus }: Allocation): boolean =>
  ["running", "pending", "unknown"].includes(ClientStatus);

/** Returns why an allocation failed, according to its description and task events in Nomad. */
export function describeAllocationFailure(allocation: Allocation): string {
  const kill = findOomKills(allocation).findLast(
    ({ restarted, at }) => !restarted || Date.now() - at < RECENT_OOM_KILL_MS,
  );
  if (kill) return formatOomKill(kill);
  const { ClientDescription, TaskStates } = allocation;
  const event = Object.values(TaskStates ?? {}).flatMap(({ Events }) => Events?.at(-1) ?? [])[0];
  const text =
    [ClientDescription, event && [event.Type, event.DisplayMessage].filter(Boolean).join(": ")]
      .filter(Boolean)
      .join("; ") || "Nomad reports no reason";
  return text.length > MAX_REASON_LENGTH ? `${text.slice(0, MAX_REASON_LENGTH)}…` : text;
}
