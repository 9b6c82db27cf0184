/** Interprets the entries of Nomad's allocation list. */
import { isInFuture } from "../shared/clock-skew";
import type { Allocation, AllocationWithPorts, TaskEventWithMessage, TaskState } from "../shared/nomad-types";
import { findOomKills, formatOomKill } from "./oom-kills";

/** Maximum length of a failure reason, because a task event can quote an image registry's entire response. */
const MAX_REASON_LENGTH = 300;
/**
 * How long an out-of-memory kill is still reported as the cause of an outage after the task has restarted. The outage
 * outlasts the restart, because a restarted worker must first regain its lease.
 */
const RECENT_OOM_KILL_MS = 300_000;
/** Matches Nomad task events, formatted as "type: message", that follow a failure without explaining it. */
const CONSEQUENCE =
  /^(Not Restarting|Alloc Unhealthy|Killed|Killing: Sent interrupt|Waiting for shutdown delay|Sibling Task Failed|Main Tasks Dead)/;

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

export function isRunningAllocation({ ClientStatus, TaskStates }: AllocationWithPorts): boolean {
  return ClientStatus === "running" && Object.values(TaskStates ?? {}).some(({ State }) => State === "running");
}

/** Returns the event that says why a task ended. */
export function findEventExplainingTaskExit(task: TaskState | undefined): TaskEventWithMessage | undefined {
  return task?.Events?.findLast(({ Type, DisplayMessage }) => !CONSEQUENCE.test(`${Type}: ${DisplayMessage}`));
}

/** Returns why an allocation failed, according to its description and task events in Nomad. */
export function describeAllocationFailure(allocation: Allocation): string {
  const kill = findOomKills(allocation).findLast(
    ({ restarted, at }) => !restarted || (!isInFuture(at, Date.now()) && Date.now() - at < RECENT_OOM_KILL_MS),
  );
  if (kill) return formatOomKill(kill);
  const { ClientDescription, TaskStates } = allocation;
  const tasks = Object.values(TaskStates ?? {});
  const event =
    findEventExplainingTaskExit(tasks.find(({ Failed }) => Failed)) ??
    tasks.flatMap(({ Events }) => Events?.at(-1) ?? [])[0];
  const text =
    [ClientDescription, event && [event.Type, event.DisplayMessage].filter(Boolean).join(": ")]
      .filter(Boolean)
      .join("; ") || "Nomad reports no reason";
  return text.length > MAX_REASON_LENGTH ? `${text.slice(0, MAX_REASON_LENGTH)}…` : text;
}
