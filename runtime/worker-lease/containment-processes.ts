/** Reads the state, parent and PID namespace of processes from /proc. */
import { readdirSync, readFileSync, readlinkSync } from "node:fs";

export interface ProcessInfo {
  pid: number;
  name: string;
  /** One-letter process state, as in /proc/<pid>/stat. */
  state: string;
  parent: number;
  /** Number of live threads. */
  threads: number;
  /** Start time in clock ticks since boot. Together with the PID, it identifies a process uniquely. */
  startedAt: string;
}

/** Parses the contents of /proc/<pid>/stat. */
export function parseProcStat(stat: string): ProcessInfo {
  // A process name may contain spaces and parentheses, so it ends at the last closing parenthesis.
  const open = stat.indexOf("(");
  const close = stat.lastIndexOf(")");
  const fields = stat.slice(close + 2).split(" ");
  return {
    pid: Number(stat.slice(0, open)),
    name: stat.slice(open + 1, close),
    state: fields[0],
    parent: Number(fields[1]),
    threads: Number(fields[17]),
    startedAt: fields[19],
  };
}

/** Returns the process with this PID, or undefined if there is none. */
export function readProcess(pid: number): ProcessInfo | undefined {
  try {
    return parseProcStat(readFileSync(`/proc/${pid}/stat`, "utf8"));
  } catch {
    return undefined;
  }
}

/** Returns every visible process, including zombies. */
export function listProcesses(): ProcessInfo[] {
  return readdirSync("/proc").flatMap((name) => (/^\d+$/.test(name) ? (readProcess(Number(name)) ?? []) : []));
}

/** Returns whether a process can still run code. A zombie cannot, unless only its main thread has exited. */
export function isAlive({ state, threads }: ProcessInfo) {
  return (state !== "Z" && state !== "X") || threads > 1;
}

/** Returns whether the same process is still alive. Compares start times, because PIDs are reused. */
export function isSameProcessAlive({ pid, startedAt }: ProcessInfo) {
  const now = readProcess(pid);
  return now !== undefined && now.startedAt === startedAt && isAlive(now);
}

/** Returns the PID that a process has in its innermost PID namespace. */
export function readPidInInnermostNamespace(pid: number): number | undefined {
  try {
    const line = /^NSpid:\s+(.*)$/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"));
    return line ? Number(line[1].split(/\s+/).at(-1)) : undefined;
  } catch {
    return undefined;
  }
}

/** Returns the identifier of a process's PID namespace, or undefined if the process has exited or is another user's. */
export function readPidNamespace(pid: number | "self"): string | undefined {
  try {
    return readlinkSync(`/proc/${pid}/ns/pid`);
  } catch {
    return undefined;
  }
}

/** Returns why /proc cannot be used to track processes here, or undefined if it can. */
export function findProcfsProblem(): string | undefined {
  if (process.platform !== "linux")
    return `this is ${process.platform}, and only Linux has PID namespaces. Fix: set containment to "process-group" (docs/guides/legacy.md)`;
  let self;
  try {
    self = readlinkSync("/proc/self");
  } catch {
    return "there is no /proc, so the worker's termination could not be verified. Mount it: mount -t proc proc /proc";
  }
  return self === String(process.pid)
    ? undefined
    : `/proc shows the processes of another PID namespace (${self} where we are ${process.pid}). Mount ours: mount -t proc proc /proc`;
}

/** Formats the first five processes for a message, such as "7 node, 9 sleep", and counts the rest. */
export function formatProcesses(list: readonly ProcessInfo[]) {
  const first = list.slice(0, 5).map(({ pid, name }) => `${pid} ${name}`);
  return first.join(", ") + (list.length > first.length ? ` and ${list.length - first.length} more` : "");
}
