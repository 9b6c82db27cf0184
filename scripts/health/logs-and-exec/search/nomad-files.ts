/** Searches the log files that Nomad keeps for a task. Nomad adds no timestamps to their lines. */
import type { LogFile, StartedTask, NomadTaskLogs } from "../../../systems/nomad/task-logs";
import { parseLineTime } from "./line-time";
import type { MatchingLogLineBuffer, LogQuery } from "./selection";

/** Tolerated clock skew between the Nomad servers, the nodes and this machine. */
const CLOCK_TOLERANCE_MS = 60_000;
/** Size at which a log line is split, so that output without newlines cannot exhaust memory. */
const MAX_LINE_BYTES = 2 ** 20;
const NEWLINE = 0x0a;

/**
 * Adds the lines of a task's stdout or stderr to `selection`. Lines already added stay if a later file is unreadable.
 * @param files the stream's rotated log files, oldest first
 */
export async function searchLogFiles(
  nomad: Pick<NomadTaskLogs, "read">,
  task: StartedTask,
  files: readonly LogFile[],
  { since = 0 }: LogQuery,
  selection: MatchingLogLineBuffer,
): Promise<void> {
  let rest: Buffer = Buffer.alloc(0);
  const add = (line: Buffer): void => {
    const text = line.toString("utf8").replace(/\r$/, "");
    const time = parseLineTime(text);
    // Ignore a parsed timestamp outside the task's lifetime. It is part of the logged data, such as the time of a price
    // quote, and not the time at which the line was written.
    const latest = (task.finishedAt ?? Date.now()) + CLOCK_TOLERANCE_MS;
    const plausible = time !== undefined && time >= task.createdAt - CLOCK_TOLERANCE_MS && time <= latest;
    selection.add(text, plausible ? time : undefined);
  };
  const onData = (chunk: Buffer): void => {
    rest = Buffer.concat([rest, chunk]);
    for (let end = rest.indexOf(NEWLINE); end >= 0; end = rest.indexOf(NEWLINE)) {
      add(rest.subarray(0, end));
      rest = rest.subarray(end + 1);
    }
    if (rest.length < MAX_LINE_BYTES) return;
    add(rest);
    rest = Buffer.alloc(0);
  };
  for (const [index, file] of files.entries()) {
    if (index > 0) selection.advanceTo(files[index - 1].modifiedAt);
    if (file.bytes > 0 && file.modifiedAt >= since) await nomad.read(file, onData);
  }
  if (rest.length > 0) add(rest);
}
