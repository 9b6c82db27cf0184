/** Locates a job's running tasks: their nodes and Docker containers. */
import type { NomadAllocation } from "../../systems/nomad/client";

interface NamedNode {
  readonly name: string;
}

export interface RunningTask<Node extends NamedNode = NamedNode> {
  readonly job: string;
  readonly group: string;
  readonly task: string;
  readonly allocation: string;
  readonly node: Node;
  /** The container name that Nomad's Docker driver assigns on the node. */
  readonly container: string;
}

/** Returns whether an id is that of the job, or of one of its periodic runs. */
export const belongsToJob = (id: string, job: string): boolean => id === job || id.startsWith(`${job}/`);

/** Returns the running tasks of one job or of all jobs, sorted by job, node and task. */
export function runningTasks<Node extends NamedNode>(
  allocations: readonly NomadAllocation[],
  nodes: readonly Node[],
  job?: string,
): RunningTask<Node>[] {
  return allocations
    .filter(({ jobId, status }) => status === "running" && (job === undefined || belongsToJob(jobId, job)))
    .flatMap((allocation) => {
      const node = nodes.find(({ name }) => name === allocation.node);
      return node
        ? allocation.tasks
            .filter(({ state }) => state === "running")
            .map(({ name }) => ({
              job: allocation.jobId,
              group: allocation.group,
              task: name,
              allocation: allocation.id,
              node,
              container: containerName(name, allocation.id),
            }))
        : [];
    })
    .sort((a, b) => taskSortKey(a).localeCompare(taskSortKey(b)));
}

/** Returns the name that Nomad's Docker driver gives a task's container. */
export function containerName(task: string, allocation: string): string {
  return `${task.replaceAll("/", "_")}-${allocation}`;
}

function taskSortKey({ job, node, task, allocation }: RunningTask): string {
  return [job, node.name, task, allocation].join(" ");
}

/** Returns the first task that matches the --node and --task options. @throws Error listing the valid choices */
export function selectTask<Task extends { readonly node: { readonly name: string }; readonly task: string }>(
  tasks: readonly Task[],
  { node, task }: { readonly node?: string; readonly task?: string },
  job: string,
  status: string,
): Task {
  const fits = tasks.find(
    (it) => (node === undefined || it.node.name === node) && (task === undefined || it.task === task),
  );
  if (fits) return fits;
  throw new Error(
    tasks.length === 0
      ? `${job} has no running task to run the command in. Fix: find the cause with ${status}`
      : `no running task of ${job} matches. Fix: choose one of ${tasks.map((it) => `--node ${it.node.name} --task ${it.task}`).join(", ")}`,
  );
}
