/** A lock file that excludes a second process on this machine. */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";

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
 * Acquires a lock file, replacing one whose process has exited.
 * @param path the lock file, which contains its holder's PID
 * @param busy returns the error message to use if a running process holds the lock
 * @returns a function that releases the lock
 */
export function acquireLockFile(path: string, busy: (pid: number) => string): () => void {
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  for (;;) {
    try {
      writeFileSync(path, `${process.pid}\n`, { flag: "wx", mode: 0o600 });
      return () => rmSync(path, { force: true });
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
      const pid = Number.parseInt(readFileSync(path, "utf8"), 10);
      if (isProcessAlive(pid)) throw new Error(busy(pid), { cause: error });
      rmSync(path, { force: true });
    }
  }
}
