/** Tells a process from a later one that was given the same PID, as after a reboot. */
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";

/** Returns whether a process with this PID exists, even if it belongs to another user. */
export function isProcessAlive(pid: number): boolean {
  if (!Number.isInteger(pid) || pid <= 0) return false;
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EPERM";
  }
}

/**
 * Returns letters and digits that identify when a process started, and that no change of the clock or the time zone
 * affects. Returns undefined if they cannot be read.
 */
export function readProcessStart(pid: number, platform = process.platform): string | undefined {
  try {
    return (
      (platform === "linux" ? readStartFromProc(pid) : readStartFromPs(pid)).replace(/[^a-z\d]/gi, "") || undefined
    );
  } catch {
    return undefined;
  }
}

/** @param start from {@link readProcessStart}. Without both start times, any process with this PID counts */
export function isSameProcessRunning(pid: number, start: string | undefined): boolean {
  return isProcessAlive(pid) && (!start || (readProcessStart(pid) ?? start) === start);
}

/** Returns the boot's id and the clock ticks from the boot to the process's start. Linux's `ps` adds the wall clock. */
function readStartFromProc(pid: number): string {
  const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
  // The fields from the third on (proc(5)). The second is the program's name, which may contain anything.
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  // A zombie has exited, although it keeps its PID until its parent notices.
  if (fields[0] === "Z") return "exited";
  return readFileSync("/proc/sys/kernel/random/boot_id", "utf8") + fields[22 - 3];
}

function readStartFromPs(pid: number): string {
  const env = { LC_ALL: "C", TZ: "UTC" };
  return spawnSync("/bin/ps", ["-o", "lstart=", "-p", String(pid)], { encoding: "utf8", env }).stdout;
}
