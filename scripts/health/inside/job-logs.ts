/** What a job's tasks wrote: its last failed allocation first, then what runs. */
import type { NomadClient } from "../../systems/nomad/client";
import { runningTasks } from "./tasks";

export interface JobLogOptions {
  readonly follow: boolean;
  /** Lines from the end. */
  readonly tail: number;
}

export interface JobLogSources<Node extends { readonly name: string }> {
  readonly client: Pick<NomadClient, "allocations" | "taskLog">;
  readonly nodes: readonly Node[];
  readonly write: (line: string) => void;
  /** Runs a node's own docker, and gives each line of it. */
  readonly docker: (node: Node, args: readonly string[], write: (line: string) => void) => Promise<unknown>;
  /** Command that says why nothing runs. */
  readonly status: string;
}

/** Bytes that a line of the app's logs has at most, by and large: the API of Nomad counts bytes. */
const BYTES_PER_LINE = 250;

/** @throws Error when the job has written nothing that is still there */
export async function jobLogs<Node extends { readonly name: string }>(
  job: string,
  { follow, tail }: JobLogOptions,
  { client, nodes, write, docker, status }: JobLogSources<Node>,
): Promise<void> {
  const allocations = await client.allocations();
  const tasks = runningTasks(allocations, nodes, job);
  const running = new Set(tasks.map(({ allocation }) => allocation));
  // What failed last is what people look for, and it has no container any more.
  const ended = allocations
    .filter(({ jobId, id }) => jobId === job && !running.has(id))
    .sort((a, b) => b.createdAt - a.createdAt);
  const failed =
    ended.find((it) => it.status === "failed" || it.status === "lost") ?? (tasks.length === 0 ? ended[0] : undefined);
  if (failed) {
    for (const { name, lastEvent } of failed.tasks) {
      const prefix = `${failed.node}/${name} (${failed.status} ${failed.id.slice(0, 8)})`;
      write(`${prefix} | ${lastEvent}`);
      for (const stream of ["stdout", "stderr"] as const) {
        const text = await client.taskLog(failed.id, name, stream, tail * BYTES_PER_LINE).catch(() => undefined);
        for (const line of text?.trimEnd().split("\n").slice(-tail).filter(Boolean) ?? []) write(`${prefix} | ${line}`);
      }
    }
  }
  if (tasks.length === 0 && !failed)
    throw new Error(`${job} has no allocation, so there are no logs. Fix: find the cause with ${status}`);
  const sameNode = new Set(tasks.map(({ node, task }) => `${node.name}/${task}`)).size < tasks.length;
  await Promise.all(
    tasks.map(({ node, task, allocation, container }) => {
      const prefix = `${node.name}/${task}${sameNode ? ` ${allocation.slice(0, 8)}` : ""}`;
      const args = ["logs", "--tail", `${tail}`, ...(follow ? ["--follow"] : []), container];
      return docker(node, args, (line) => write(`${prefix} | ${line}`));
    }),
  );
}
