/**
 * Finds out-of-memory kills in an allocation's task events. Used by the guardian and the CLI.
 *
 * Nomad's Docker driver sets `oom_killed` on the Terminated event if Docker saw the kill of any process in the
 * container. With cgroup v2, Docker can miss the kill. The only evidence is then exit code 137, which drain.sh and the
 * lease program propagate.
 */
import { DECLARED_SERVICE_PREFIX } from "../../contracts/declared-services";
import type { TaskEvent } from "../shared/nomad-types";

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
  /** Time of the kill, in milliseconds since the epoch. */
  at: number;
  /** Whether Nomad attributes the kill to memory. False for an unexplained SIGKILL that Nomad did not send. */
  confirmed: boolean;
  /** Whether the task has since restarted in the same allocation. */
  restarted: boolean;
  /** The environment field that sets the task's memory limit, or undefined if the job hard-codes the limit. */
  field: string | undefined;
}

const SIGKILL_EXIT_CODE = "137";
/** Events after which Nomad itself sends SIGKILL, once the kill timeout has passed. */
const STOP_EVENTS = ["Killing", "Restart Signaled"];
/** Maps "job/task" to its key under `resources` in the environment file. */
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

/**
 * Returns the environment field that raises a task's memory limit. For a built-in job it is always `memoryMax`: memory
 * oversubscription is enabled, so it also raises a limit that was set by `memory` alone.
 */
export function findMemoryLimitField(job: string, task: string): string | undefined {
  if (job.startsWith(DECLARED_SERVICE_PREFIX)) return `services.${job.slice(DECLARED_SERVICE_PREFIX.length)}.memory`;
  // A task that is named after its job has the job's key in `resources`.
  const key =
    task === job
      ? job.replace(/^gvfx-/, "").replace(/-(.)/g, (_, letter) => letter.toUpperCase())
      : RESOURCE_KEYS[`${job}/${task}`];
  return key && `resources.${key}.memoryMax`;
}

/** Returns whether Nomad itself caused the exit that is the event at `index`. */
export function wasStoppedByNomad(events: readonly TaskEvent[], index: number): boolean {
  const types = events.slice(0, index).map(({ Type }) => Type);
  return types.slice(types.lastIndexOf("Started") + 1).some((type) => STOP_EVENTS.includes(type));
}

/**
 * Returns an allocation's out-of-memory kills, oldest first for each task. Nomad keeps ten events per task, so earlier
 * kills are missing.
 */
export function findOomKills({ ID, JobID, NodeName, TaskStates }: Allocation): OomKill[] {
  return Object.entries(TaskStates ?? {}).flatMap(([task, { Events }]) => {
    const types = (Events ?? []).map(({ Type }) => Type);
    return (Events ?? []).flatMap(({ Type, Time = 0, Details }, index) => {
      if (Type !== "Terminated") return [];
      const confirmed = Details?.oom_killed === "true";
      const stopped = wasStoppedByNomad(Events ?? [], index);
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
          field: findMemoryLimitField(JobID, task),
        },
      ];
    });
  });
}

/** Formats an out-of-memory kill and its fix as one line. */
export function formatOomKill({ task, confirmed, field }: OomKill): string {
  const what = confirmed ? "ran out of memory and was killed" : "was killed by SIGKILL, possibly for lack of memory";
  const fix = field ? `raise ${field}` : "raise its limit in the job's specification (no environment field sets it)";
  return `task ${task} ${what}. Fix: ${confirmed ? "" : "if the node's kernel log confirms it, "}${fix}, then deploy`;
}
