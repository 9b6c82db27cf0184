/** Reads a running task's log with `docker logs`, which timestamps every line but keeps only the last few megabytes. */
import { classifyDockerFailure, DockerError } from "../../../systems/docker";
import type { StartedTask } from "../../../systems/nomad/task-logs";
import { containerName } from "../tasks";

/** Runs a command on a node, passing each line of its standard output and error to `onLine`. */
export type RunOnNode = (node: string, command: readonly string[], onLine: (line: string) => void) => Promise<unknown>;

/** Matches a line of `docker logs --timestamps`. The timestamps have a fixed width, so they compare as strings. */
const STAMPED_LINE = /^(\d{4}-\d\d-\d\dT[\d:]{8}\.\d{9}Z) ?(.*)$/s;

export const formatDockerTimestamp = (time: number): string => new Date(time).toISOString().replace("Z", "000000Z");

/**
 * Passes each log line of a task's container to `onLine`, with its Docker timestamp.
 * @param options.after a Docker timestamp; only later lines are passed
 */
export async function readContainerLog(
  run: RunOnNode,
  { node, name, allocation }: StartedTask,
  { follow = false, after }: { readonly follow?: boolean; readonly after?: string },
  onLine: (text: string, stamp: string) => void,
): Promise<void> {
  const flags = ["--timestamps", ...(follow ? ["--follow"] : []), ...(after ? ["--since", after] : [])];
  let stamp: string | undefined;
  let dockerError = "";
  await run(node, ["docker", "logs", ...flags, containerName(name, allocation)], (line) => {
    // If a log line has no Docker timestamp, reuse the previous one. This happens when a line was split at a carriage
    // return.
    const [, own = stamp, text = line] = STAMPED_LINE.exec(line) ?? [];
    stamp = own;
    if (stamp === undefined) dockerError = line;
    // Docker stores a long line in parts of 16 KiB, and prints the line's time before each.
    else if (stamp > (after ?? "")) onLine(text.replaceAll(`${stamp} `, ""), stamp);
  }).catch((error: unknown) => {
    throw dockerError ? new DockerError(classifyDockerFailure(dockerError), dockerError) : error;
  });
}
