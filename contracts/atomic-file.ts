/**
 * Writes files that are whole or unchanged: a reader, a full disk, a killed writer or a power loss finds the old content
 * or the new. Code in scripts/ uses scripts/systems/replace-file.ts, which also refuses to write in a dry run.
 */
import {
  chmodSync,
  closeSync,
  fsyncSync,
  linkSync,
  lstatSync,
  mkdirSync,
  openSync,
  readlinkSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { dirname, resolve } from "node:path";
import { ignoreOwnFolder, keepOutOfGit } from "./git-ignore";

export interface AtomicWriteOptions {
  /**
   * Only the owner may read the file, and any folder that is created for it. Git ignores the file.
   * @default false: a file that is replaced keeps its mode
   */
  readonly secret?: boolean;
  /** The file belongs in the repository, so git must see it even if it is `secret`. @default false */
  readonly committed?: boolean;
  /** Fails with EEXIST if the file exists. @default false */
  readonly exclusive?: boolean;
}

/** The names of a process's own descriptors, which may lead to a regular file that the shell has open. */
const DESCRIPTOR_PATH = /^\/(dev\/(stdout$|stderr$|fd\/)|proc\/self\/fd\/)/;

/** Creates or replaces a file, and any missing folder. If `path` is a symlink, its target is replaced. */
export function writeFileAtomically(
  path: string,
  content: Uint8Array | string,
  options: AtomicWriteOptions = {},
): void {
  const existing = statSync(path, { throwIfNoEntry: false });
  // A rename would remove a device or a pipe, such as /dev/null, instead of writing to it.
  if (DESCRIPTOR_PATH.test(path) || (existing && !existing.isFile())) return writeFileSync(path, content);
  const temporary = createTemporaryFile(path, options);
  try {
    writeFileSync(temporary, content);
    moveIntoPlace(temporary, path, options);
  } catch (error) {
    throw explainWriteError(error, path);
  } finally {
    rmSync(temporary, { force: true });
  }
}

/** Creates the empty file that will become `path`, on the same file system. @returns its path */
export function createTemporaryFile(path: string, { secret, committed }: AtomicWriteOptions = {}): string {
  try {
    mkdirSync(dirname(path), { recursive: true, mode: secret ? 0o700 : 0o777 });
    const target = followSymlinks(path);
    if (secret && !committed) keepOutOfGit(target);
    else ignoreOwnFolder(dirname(target));
    const temporary = `${target}.${process.pid}.tmp`;
    // Remove any temporary file left by a killed process with this PID, because its permissions may be wrong.
    rmSync(temporary, { force: true });
    closeSync(openSync(temporary, "wx", secret || statSync(path, { throwIfNoEntry: false }) ? 0o600 : 0o666));
    return temporary;
  } catch (error) {
    throw explainWriteError(error, path);
  }
}

/** Flushes a complete file to disk, and gives it its final name. */
export function moveIntoPlace(temporary: string, path: string, { secret, exclusive }: AtomicWriteOptions = {}): void {
  const target = followSymlinks(path);
  const replaced = statSync(target, { throwIfNoEntry: false });
  if (replaced && !secret) chmodSync(temporary, replaced.mode & 0o777);
  flushToDisk(temporary);
  if (exclusive) renameUnlessTaken(temporary, target);
  else renameSync(temporary, target);
  flushToDisk(dirname(target));
}

/** Flushes a file's content, or a folder's entries, so that they survive a power loss. */
export function flushToDisk(path: string): void {
  const descriptor = openSync(path, "r");
  try {
    fsyncSync(descriptor);
  } catch (error) {
    // Some network and shared file systems cannot flush a folder.
    if (!["EINVAL", "ENOTSUP"].includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
  } finally {
    closeSync(descriptor);
  }
}

/** Adds the file's name and a fix to the error of a full disk, which names neither. Keeps the error's `code`. */
export function explainWriteError(error: unknown, path: string): unknown {
  const { code, message } = error as NodeJS.ErrnoException;
  if (!["ENOSPC", "EDQUOT", "EFBIG"].includes(code ?? "")) return error;
  const explanation = `${path} could not be written (${message}), and is unchanged.\nFix: free disk space, and repeat the command`;
  return Object.assign(new Error(explanation, { cause: error }), { code });
}

function renameUnlessTaken(from: string, to: string): void {
  try {
    linkSync(from, to);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EEXIST") throw error;
    // The file system has no hard links, like the exFAT of a USB drive. Reserve the name instead.
    closeSync(openSync(to, "wx", 0o600));
    return renameSync(from, to);
  }
  rmSync(from);
}

/** Returns the file that `path` leads to, which need not exist. */
function followSymlinks(path: string): string {
  if (!lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink()) return path;
  // statSync throws ELOOP for a cycle.
  if (statSync(path, { throwIfNoEntry: false })) return realpathSync(path);
  return followSymlinks(resolve(realpathSync(dirname(path)), readlinkSync(path)));
}
