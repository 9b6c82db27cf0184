/** Finds tasks that crash in a loop or cannot start, from their events. Nomad fails their deployment only minutes later. */
import { Duration } from "../../../contracts/units";
import { findOomKills, formatOomKill } from "../../../runtime/guardian/oom-kills";
import { formatTaskEvent, type AllocationListEntry, type TaskEvent } from "./schemas";

export interface FailingTask {
  readonly kind: "crash" | "start";
  readonly version: number;
  readonly task: string;
  /** The allocation and node of the newest failure. */
  readonly allocation: string;
  readonly node: string;
  readonly cause: string;
}

/** One crash or failed start of a task. `at` is in epoch milliseconds. */
interface Failure extends FailingTask {
  readonly at: number;
  /** Whether the task has neither recovered nor been stopped since. */
  readonly unresolved: boolean;
}

/** Maximum time between two crashes of a crash loop. It exceeds the longest restart delay, five minutes. */
const LOOP_WINDOW = Duration.minutes(15);
/**
 * A crashed task counts as recovered once it has run twice as long as it did before its last crash. These are the lower
 * and upper limits on that time.
 */
const RECOVERY = { shortest: Duration.seconds(10), longest: Duration.minutes(2) };
const START_FAILURES = ["Driver Failure", "Setup Failure", "Task hook failed", "Failed Validation"];
/** Events that mean Nomad stopped the task itself, so that the following exit is not a crash. */
const STOP_EVENTS = ["Killing", "Restart Signaled"];

const timeOf = ({ Time }: TaskEvent): number => Time / 1e6;

/**
 * Returns the tasks of one job that have crashed twice, or failed to start, and have not recovered.
 * @param since ignore failures before this time
 */
export function findFailingTasks(allocations: readonly AllocationListEntry[], now: number, since = 0): FailingTask[] {
  const failures = listJobFailures(allocations, now).filter(
    ({ at }) => at >= Math.max(since, now - LOOP_WINDOW.milliseconds),
  );
  // Count a task's failures across allocations, because a rescheduled task begins with no events.
  const keyOf = ({ kind, version, task }: Failure): string => `${kind} ${version} ${task}`;
  const isRepeated = (failure: Failure): boolean =>
    failures.some((other) => other !== failure && keyOf(other) === keyOf(failure));
  const failing = failures.filter((failure) => failure.unresolved && (failure.kind === "start" || isRepeated(failure)));
  return [...new Map(failing.map((failure) => [keyOf(failure), failure])).values()];
}

/** Returns every crash and failed start in the events of one job's allocations, oldest first. */
export function listJobFailures(allocations: readonly AllocationListEntry[], now: number): Failure[] {
  return allocations
    .flatMap((allocation) =>
      Object.keys(allocation.TaskStates ?? {}).flatMap((task) => listFailures(allocation, task, allocations, now)),
    )
    .sort((a, b) => a.at - b.at);
}

function listFailures(
  allocation: AllocationListEntry,
  task: string,
  all: readonly AllocationListEntry[],
  now: number,
): Failure[] {
  const { ID, NodeName, JobVersion, TaskStates } = allocation;
  const { State, Failed, Events } = TaskStates![task];
  const events = Events ?? [];
  const lastStart = events.findLast(({ Type }) => Type === "Started");
  const wanted = !isSuperseded(allocation, all) && (State !== "dead" || Failed);
  return events.flatMap((event, index): Failure[] => {
    const failure = { version: JobVersion, task, allocation: ID, node: NodeName, at: timeOf(event) };
    if (START_FAILURES.includes(event.Type)) {
      const startedSince = lastStart !== undefined && lastStart.Time > event.Time;
      return [{ ...failure, kind: "start", cause: formatTaskEvent(event), unresolved: wanted && !startedSince }];
    }
    if (event.Type !== "Terminated") return [];
    const start = events.slice(0, index).findLastIndex(({ Type }) => Type === "Started");
    if (events.slice(start + 1, index).some(({ Type }) => STOP_EVENTS.includes(Type))) return [];
    // Exit code 0 counts as a crash only if Nomad's restart policy applies afterwards, which shows that the task was
    // meant to keep running.
    if (event.Details?.exit_code === "0" && !events[index + 1]?.Type.endsWith("Restarting")) return [];

    const lifetime = start < 0 ? 0 : timeOf(event) - timeOf(events[start]);
    const needed = Math.min(Math.max(2 * lifetime, RECOVERY.shortest.milliseconds), RECOVERY.longest.milliseconds);
    const recovered = State === "running" && (!lastStart || now - timeOf(lastStart) > needed);
    const isLastExit = events.findLast(({ Type }) => Type === "Terminated") === event;
    const kill = findOomKills(allocation).find((one) => one.task === task && one.at === Math.floor(failure.at));
    const cause = kill ? formatOomKill(kill) : formatTaskEvent(event);
    return [{ ...failure, kind: "crash", cause, unresolved: wanted && isLastExit && !recovered }];
  });
}

/**
 * Returns whether an allocation was stopped or replaced. Nomad does not mark a system job's failed allocation as
 * replaced, so this also looks for a newer allocation.
 */
function isSuperseded(allocation: AllocationListEntry, all: readonly AllocationListEntry[]): boolean {
  const { DesiredStatus, ClientStatus, NextAllocation, CreateIndex, NodeID, JobVersion } = allocation;
  if (DesiredStatus !== "run" || NextAllocation) return true;
  if (ClientStatus !== "failed") return !["pending", "running"].includes(ClientStatus);
  return all.some(
    (other) => other.JobVersion > JobVersion || (other.NodeID === NodeID && other.CreateIndex > CreateIndex),
  );
}
