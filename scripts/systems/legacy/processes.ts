/** Inspects the legacy host's processes with shell functions that work on Linux and macOS. */
import { loadShellScript } from "../../../constructs/shell-script";
import { BASE_SHELL_FUNCTIONS } from "./shell";

/**
 * Shell functions that inspect processes. These take a PID, and fail if the process cannot be inspected:
 * `environment_of` (one NAME=value per line), `directory_of` (the working directory), `peers_of` (the remote address of
 * each established TCP connection) and `in_container`. Also defines `addresses_of HOST`, `list_parents` (prints
 * "process PID PARENT") and `matching TEXT` (prints "PID ARGUMENTS").
 */
export const PROCESS_INSPECTION_SHELL_FUNCTIONS = [
  BASE_SHELL_FUNCTIONS,
  loadShellScript("scripts/systems/legacy/process-functions.sh").trimEnd(),
].join("\n");

/** The parent of each process, by PID. */
type ParentPids = ReadonlyMap<number, number>;

/**
 * Parses the output of `list_parents`.
 * @param words each output line, split into words
 * @throws Error when the list is empty, or lacks other users' processes
 */
export function parseParentPids(words: readonly (readonly string[])[], machine: string): ParentPids {
  const parents = new Map(
    words.filter(([kind]) => kind === "process").map(([, pid, parent]) => [Number(pid), Number(parent)]),
  );
  if (!parents.has(1))
    throw new Error(
      `${machine} lists ${parents.size === 0 ? "no processes" : "only some of its processes"}, so a running worker would go unnoticed. ` +
        "Fix: make `ps -A` show every process to the SSH user",
    );
  return parents;
}

/** Whether `pid` is `from` or one of its descendants. */
export function isDescendant(pid: number, from: number | undefined, parents: ParentPids): boolean {
  for (let at: number | undefined = pid; at !== undefined && at > 0; at = parents.get(at)) if (at === from) return true;
  return false;
}

/**
 * Returns a command that an operator can run to find a process on Linux or macOS. Avoids pgrep, whose options differ
 * between them.
 */
export const buildProcessSearchCommand = (program: string): string =>
  `ps -A -ww -o pid,args | grep "[${program[0]}]${program.slice(1)}"`;
