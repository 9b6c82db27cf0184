/**
 * Out-of-memory kills in an allocation's task events. Used by the guardian and the CLI.
 *
 * Nomad's Docker driver sets `oom_killed` on the Terminated event if Docker saw the kill of any process in the container.
 * With cgroup v2 Docker can miss it. Only exit code 137 then remains, which drain.sh and the lease program pass on.
 */

/** `Time` is in nanoseconds */
export interface TaskEvent {
  Type: string;
  Time?: number;
  Details?: Record<string, string> | null;
}

export interface Allocation {
  ID: string;
  JobID: string;
  NodeName: string;
  TaskStates?: Record<string, { Events?: readonly TaskEvent[] | null }> | null;
}

export interface OomKill {
  job: string;
  task: string;
  allocation: string;
  node: string;
  /** milliseconds since the epoch */
  at: number;
  /** false for a SIGKILL that Nomad neither sent nor attributes to memory */
  confirmed: boolean;
  /** whether the task has started again in this allocation */
  restarted: boolean;
  /** the environment's field for the limit; undefined where the job fixes it */
  field: string | undefined;
}

const SIGKILL_EXIT_CODE = "137";
/** Events after which Nomad itself sends SIGKILL, once the kill timeout has passed. */
const STOP_EVENTS = ["Killing", "Restart Signaled"];
/** Keys of the environment's `resources`, by job and task. */
const RESOURCE_KEYS: Readonly<Record<string, string>> = {
  "gvfx-api/api": "api",
  "gvfx-frontend/frontend": "frontend",
  "gvfx-rl-service/rl-service": "rlService",
  "gvfx-worker/worker": "worker",
  "gvfx-gateway/haproxy": "gateway",
  "gvfx-postgres/postgres": "postgres",
  "gvfx-objectstore/minio": "objectstore",
  "gvfx-convex/convex": "convex",
};

/** Always `memoryMax`: memory oversubscription is on, so it also lifts a limit that `memory` alone has set. */
export function findMemoryField(job: string, task: string): string | undefined {
  // The task of a service that is only a record in contracts/services.ts has its job's name.
  const key =
    task === job
      ? job.replace(/^gvfx-/, "").replace(/-(.)/g, (_, letter) => letter.toUpperCase())
      : RESOURCE_KEYS[`${job}/${task}`];
  return key && `resources.${key}.memoryMax`;
}

/**
 * Nomad keeps ten events per task, so earlier kills are missing.
 * @returns oldest first for each task
 */
export function findOomKills({ ID, JobID, NodeName, TaskStates }: Allocation): OomKill[] {
  return Object.entries(TaskStates ?? {}).flatMap(([task, { Events }]) => {
    const types = (Events ?? []).map(({ Type }) => Type);
    return (Events ?? []).flatMap(({ Type, Time = 0, Details }, index) => {
      if (Type !== "Terminated") return [];
      const confirmed = Details?.oom_killed === "true";
      const stopped = types
        .slice(types.lastIndexOf("Started", index) + 1, index)
        .some((type) => STOP_EVENTS.includes(type));
      if (!confirmed && (stopped || Details?.exit_code !== SIGKILL_EXIT_CODE)) return [];
      const restarted = types.includes("Started", index);
      return [
        {
          job: JobID,
          task,
          allocation: ID,
          node: NodeName,
          at: Math.floor(Time / 1e6),
          confirmed,
          restarted,
          field: findMemoryField(JobID, task),
        },
      ];
    });
  });
}

/** @returns what happened and the fix, in one line */
export function formatOomKill({ task, confirmed, field }: OomKill): string {
  const what = confirmed ? "ran out of memory and was killed" : "was killed by SIGKILL, possibly for lack of memory";
  const fix = field ? `raise ${field}` : "raise its limit in the job's specification (no environment field sets it)";
  return `task ${task} ${what}. Fix: ${confirmed ? "" : "if the node's kernel log confirms it, "}${fix}, then deploy`;
}
