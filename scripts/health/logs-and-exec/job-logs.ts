/** Prints a job's logs: first those of its last failed allocation, then those of its running tasks. */
import type { NomadClient } from "../../systems/nomad/client";
import { belongsToJob, runningTasks } from "./tasks";

interface JobLogOptions {
  readonly follow: boolean;
  /** Number of most recent lines to print. */
  readonly tail: number;
}

interface JobLogSources<Node extends { readonly name: string }> {
  readonly client: Pick<NomadClient, "allocations" | "taskLog">;
  readonly nodes: readonly Node[];
  readonly write: (line: string) => void;
  /** Runs docker on a node, passing each output line to `write`. */
  readonly docker: (node: Node, args: readonly string[], write: (line: string) => void) => Promise<unknown>;
  /** The command to suggest when the job has no allocation. */
  readonly status: string;
}

/**
 * Assumed size of a log line in bytes, on the high side. Used to convert a line count to the byte count that Nomad's
 * log API takes.
 */
const BYTES_PER_LINE = 250;
const STREAMS = ["stdout", "stderr"] as const;

const NO_LOG =
  "Nomad returned no log: the task never started, its node is down, its files were garbage-collected, or the token may not read logs";

/** Prints the logs of a job's last failed allocation and running tasks. @throws Error if the job has no allocation */
export async function printJobLogs<Node extends { readonly name: string }>(
  job: string,
  { follow, tail }: JobLogOptions,
  { client, nodes, write, docker, status }: JobLogSources<Node>,
): Promise<void> {
  const allocations = await client.allocations();
  const tasks = runningTasks(allocations, nodes, job);
  const running = new Set(tasks.map(({ allocation }) => allocation));
  // Show the last failed allocation's log. Read it from Nomad, because its Docker container no longer exists.
  const ended = allocations
    .filter(({ jobId, id }) => belongsToJob(jobId, job) && !running.has(id))
    .sort((a, b) => b.createdAt - a.createdAt);
  const failed =
    ended.find((it) => it.status === "failed" || it.status === "lost") ?? (tasks.length === 0 ? ended[0] : undefined);
  if (failed) {
    const logs = failed.tasks.map(({ name }) =>
      STREAMS.map((stream) => client.taskLog(failed.id, name, stream, tail * BYTES_PER_LINE).catch(() => undefined)),
    );
    for (const [index, { name, lastEvent }] of failed.tasks.entries()) {
      const prefix = `${failed.node}/${name} (${failed.status} ${failed.id.slice(0, 8)})`;
      write(`${prefix} | ${lastEvent}`);
      let readable = false;
      for await (const text of logs[index]) {
        readable ||= text !== undefined;
        for (const line of text?.trimEnd().split("\n").slice(-tail).filter(Boolean) ?? []) write(`${prefix} | ${line}`);
      }
      if (!readable) write(`${prefix} | ${NO_LOG}`);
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
