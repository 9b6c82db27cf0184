/** Processes as /proc tells them: who is alive, whose child it is, and in which PID namespace. */
import { readdirSync, readFileSync, readlinkSync } from "node:fs";

export interface ProcessInfo {
  pid: number;
  name: string;
  /** one letter, as in /proc/<pid>/stat */
  state: string;
  parent: number;
  /** that are alive */
  threads: number;
  /** in clock ticks since the boot; with the PID it names a process for good */
  startedAt: string;
}

/** One process, from its /proc/<pid>/stat. */
export function parseStat(stat: string): ProcessInfo {
  // A name may hold spaces and brackets: it ends at the last bracket.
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

/** @returns undefined when there is none */
export function readProcess(pid: number): ProcessInfo | undefined {
  try {
    return parseStat(readFileSync(`/proc/${pid}/stat`, "utf8"));
  } catch {
    return undefined;
  }
}

/** Every process that this one can see, dead ones that nobody has reaped too. */
export function listProcesses(): ProcessInfo[] {
  return readdirSync("/proc").flatMap((name) => (/^\d+$/.test(name) ? (readProcess(Number(name)) ?? []) : []));
}

/** A zombie does nothing any more, unless it is only its first thread that has ended. */
export function isAlive({ state, threads }: ProcessInfo) {
  return (state !== "Z" && state !== "X") || threads > 1;
}

/** Whether it is still the process that it was: a PID is given to another one in time. */
export function isStillAlive({ pid, startedAt }: ProcessInfo) {
  const now = readProcess(pid);
  return now !== undefined && now.startedAt === startedAt && isAlive(now);
}

/** Its PID in the innermost namespace that it is in. */
export function readInnermostPid(pid: number): number | undefined {
  try {
    const line = /^NSpid:\s+(.*)$/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"));
    return line ? Number(line[1].split(/\s+/).at(-1)) : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Names the PID namespace of a process.
 * @returns undefined when it is gone, or another user's
 */
export function readPidNamespace(pid: number | "self"): string | undefined {
  try {
    return readlinkSync(`/proc/${pid}/ns/pid`);
  } catch {
    return undefined;
  }
}

/** Why /proc cannot be relied on here; undefined when it can. */
export function findProcfsProblem(): string | undefined {
  if (process.platform !== "linux")
    return `this is ${process.platform}, and only Linux has PID namespaces. Fix: set containment to "process-group" (docs/guides/legacy-lease.md)`;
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

/** "7 node, 9 sleep" */
export function formatProcesses(list: readonly ProcessInfo[]) {
  const first = list.slice(0, 5).map(({ pid, name }) => `${pid} ${name}`);
  return first.join(", ") + (list.length > first.length ? ` and ${list.length - first.length} more` : "");
}
