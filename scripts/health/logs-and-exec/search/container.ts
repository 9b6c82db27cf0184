/** Reads Docker's log of a running task. It has the time of every line, but only the last few megabytes. */
import type { LoggedTask } from "../../../systems/nomad/task-logs";
import { containerName } from "../tasks";

/** Runs a command on a node, passing each line of its standard output and error to `onLine`. */
export type RunOnNode = (node: string, command: readonly string[], onLine: (line: string) => void) => Promise<unknown>;

/** Docker pads its times to nanoseconds, so they can be compared as text. */
const STAMPED_LINE = /^(\d{4}-\d\d-\d\dT[\d:]{8}\.\d{9}Z) ?(.*)$/s;

export const toDockerTime = (time: number): string => new Date(time).toISOString().replace("Z", "000000Z");

/**
 * Passes each line of a task's container to `onLine`, with Docker's time of it.
 * @param options.after only lines after this time of Docker
 */
export async function readContainerLog(
  run: RunOnNode,
  { node, name, allocation }: LoggedTask,
  { follow = false, after }: { readonly follow?: boolean; readonly after?: string },
  onLine: (text: string, stamp: string) => void,
): Promise<void> {
  const flags = ["--timestamps", ...(follow ? ["--follow"] : []), ...(after ? ["--since", after] : [])];
  let stamp: string | undefined;
  let dockerError = "";
  await run(node, ["docker", "logs", ...flags, containerName(name, allocation)], (line) => {
    // A carriage return splits a line, and only its first part has a time.
    const [, own = stamp, text = line] = STAMPED_LINE.exec(line) ?? [];
    stamp = own;
    if (stamp === undefined) dockerError = line;
    // Docker stores a long line in parts of 16 KiB, and prints the line's time before each.
    else if (stamp > (after ?? "")) onLine(text.replaceAll(`${stamp} `, ""), stamp);
  }).catch((error: unknown) => {
    throw dockerError ? new Error(dockerError, { cause: error }) : error;
  });
}
