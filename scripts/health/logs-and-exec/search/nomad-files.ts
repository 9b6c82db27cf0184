/** Searches the log files that Nomad keeps for a task. They record no time per line. */
import type { LogFile, LoggedTask, NomadTaskLogs } from "../../../systems/nomad/task-logs";
import { parseLineTime } from "./line-time";
import type { LineSelection, LogQuery } from "./selection";

/** Allowance for the clocks of the servers, the nodes and this machine to differ. */
const CLOCK_TOLERANCE_MS = 60_000;
/** A longer line is split, so that output without newlines cannot fill the memory. */
const MAX_LINE_BYTES = 2 ** 20;
const NEWLINE = 0x0a;

/**
 * Adds the lines of one stream to `selection`, which keeps them if a later file cannot be read.
 * @param files the stream's rotated files, oldest first
 */
export async function searchLogFiles(
  nomad: Pick<NomadTaskLogs, "read">,
  task: LoggedTask,
  files: readonly LogFile[],
  { since = 0 }: LogQuery,
  selection: LineSelection,
): Promise<void> {
  let rest: Buffer = Buffer.alloc(0);
  const add = (line: Buffer): void => {
    const text = line.toString("utf8").replace(/\r$/, "");
    const time = parseLineTime(text);
    // A time outside the task's life describes data, such as a candle, and not the line.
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
