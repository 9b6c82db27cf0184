/** Where a job's tasks run: containers of the engine inside a node. */
import { JOBS, type JobName } from "../../../contracts/services";
import type { NomadAllocation } from "../../systems/nomad/client";

interface Named {
  readonly name: string;
}

export interface RunningTask<Node extends Named = Named> {
  readonly job: string;
  readonly group: string;
  readonly task: string;
  readonly allocation: string;
  readonly node: Node;
  /** Name of the container in the node's own engine, as Nomad's Docker driver gives it. */
  readonly container: string;
}

/** Tasks that run now, of one job or of all; by job, node and task. */
export function runningTasks<Node extends Named>(
  allocations: readonly NomadAllocation[],
  nodes: readonly Node[],
  job?: string,
): RunningTask<Node>[] {
  return allocations
    .filter(({ jobId, status }) => status === "running" && (job === undefined || jobId === job))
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
              container: `${name.replaceAll("/", "_")}-${allocation.id}`,
            }))
        : [];
    })
    .sort((a, b) => key(a).localeCompare(key(b)));
}

function key({ job, node, task, allocation }: RunningTask): string {
  return [job, node.name, task, allocation].join(" ");
}

/** The job that a person means by "gvfx-api" or "api"; undefined when it is none. */
export function jobNamed(name: string): JobName | undefined {
  return Object.values(JOBS).find((job) => job === name || job === `gvfx-${name}`);
}

/** The task that a person means: the first that fits. @throws Error that says which there are */
export function chosen<Task extends { readonly node: { readonly name: string }; readonly task: string }>(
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
