/**
 * A lock that excludes a second process on this machine, and that a killed holder does not block.
 *
 * The lock is a folder with one empty file, whose name identifies the holder. It has one holder because:
 * - it is taken by renaming a prepared folder, which fails unless the lock is absent or empty;
 * - a holder's file is only ever removed by its unique name, so a slow process cannot remove a later holder's.
 *
 * Up to 1.3.0 the lock was a file that contains a PID. Such a file is removed with `unlink`, which fails on a folder.
 */
import { randomUUID } from "node:crypto";
import {
  closeSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmdirSync,
  rmSync,
  statSync,
  unlinkSync,
} from "node:fs";
import { uptime } from "node:os";
import { dirname, join } from "node:path";
import { Duration } from "../../contracts/units";
import { refuseInDryRun } from "../command/write-guard";
import { isProcessAlive, isSameProcessRunning, readProcessStart } from "./process-identity";

/** How long a PID file may be empty before its writer, which fills it in its next system call, is taken for dead. */
const EMPTY_PID_FILE_GRACE = Duration.seconds(2);
const EMPTY_PID_FILE_POLL_INTERVAL = Duration.ms(20);
/** Far more than an empty PID file or other processes can use up. Reached only if the lock cannot be removed. */
const MAX_ATTEMPTS = 1_000;
/** The boot time is derived from the clock, which may have been corrected since a PID file was written. */
const BOOT_TIME_TOLERANCE = Duration.seconds(60);

/**
 * Acquires a lock, replacing one whose process has exited.
 * @param busy returns the error message to use if a running process holds the lock
 * @returns a function that releases the lock
 */
export function acquireLockFile(path: string, busy: (pid: number) => string): () => void {
  const lock = tryAcquireLockFile(path);
  if ("holder" in lock) throw new Error(busy(lock.holder));
  return lock.release;
}

/** Like {@link acquireLockFile}, but returns the PID of a running holder instead of throwing. */
export function tryAcquireLockFile(path: string): { readonly release: () => void } | { readonly holder: number } {
  refuseInDryRun(`lock ${path}`);
  const name = [process.pid, readProcessStart(process.pid) ?? "", randomUUID()].join("_");
  const prepared = `${path}.${name}`;
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  mkdirSync(prepared, { mode: 0o700 });
  try {
    closeSync(openSync(join(prepared, name), "wx", 0o600));
    for (let attempt = 1; !succeeds(() => renameSync(prepared, path), "ENOTEMPTY", "EEXIST", "ENOTDIR"); attempt++) {
      const holder = removeDeadHolder(path);
      if (holder !== undefined) return { holder };
      if (attempt === MAX_ATTEMPTS)
        throw new Error(`the lock ${path} has no running holder, but cannot be replaced.\nFix: remove it`);
    }
  } finally {
    rmSync(prepared, { recursive: true, force: true });
  }
  return {
    release() {
      succeeds(() => unlinkSync(join(path, name)), "ENOENT", "ENOTDIR");
      succeeds(() => rmdirSync(path), "ENOENT", "ENOTDIR", "ENOTEMPTY", "EEXIST");
    },
  };
}

/** Frees the lock if its holder has exited. @returns the holder's PID if it is running */
function removeDeadHolder(path: string): number | undefined {
  let names: string[];
  try {
    names = readdirSync(path);
  } catch (error) {
    if (hasCode(error, "ENOTDIR")) return removeDeadPidFile(path);
    // The holder has just released the lock, unless the path is a symlink that leads nowhere.
    if (hasCode(error, "ENOENT")) return void unlinkUnlessFolder(path);
    throw error;
  }
  for (const name of names) {
    const [pid, start] = name.split("_");
    if (isSameProcessRunning(Number(pid), start)) return Number(pid);
    rmSync(join(path, name), { recursive: true, force: true });
  }
  return undefined;
}

/** {@link removeDeadHolder} for a lock that is a file with a PID. */
function removeDeadPidFile(path: string): number | undefined {
  let text: string, age: number;
  try {
    [text, age] = [readFileSync(path, "utf8"), Date.now() - statSync(path).mtimeMs];
  } catch (error) {
    if (hasCode(error, "ENOENT", "EISDIR")) return undefined;
    throw error;
  }
  if (text === "" && Math.abs(age) < EMPTY_PID_FILE_GRACE.milliseconds)
    return void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, EMPTY_PID_FILE_POLL_INTERVAL.milliseconds);
  const pid = Number.parseInt(text, 10);
  const isFromEarlierBoot = age > uptime() * 1_000 + BOOT_TIME_TOLERANCE.milliseconds;
  if (isProcessAlive(pid) && !isFromEarlierBoot) return pid;
  return void unlinkUnlessFolder(path);
}

/** For a folder, Linux reports EISDIR and macOS EPERM. */
const unlinkUnlessFolder = (path: string): boolean => succeeds(() => unlinkSync(path), "ENOENT", "EISDIR", "EPERM");

const hasCode = (error: unknown, ...codes: string[]): boolean =>
  codes.includes((error as NodeJS.ErrnoException).code ?? "");

/** Runs a system call, and returns false if it fails with one of the `expected` error codes. */
function succeeds(call: () => void, ...expected: string[]): boolean {
  try {
    call();
    return true;
  } catch (error) {
    if (hasCode(error, ...expected)) return false;
    throw error;
  }
}
