/** Updates images.lock.json with a registry's digests, so that each deploy is a reviewable change of digests. */
import { selectRuntimeImage, type ImageLock, type LockedImage, type LockRole } from "../../contracts/images";
import { readImageLock } from "../../environments/files";
import type { Environment } from "../../environments/schema";
import { replaceFile } from "./replace-file";

/** The committed lock file, used unless the environment sets `images.lockFile`. */
const DEFAULT_LOCK_FILE = "images.lock.json";

export function imageLockPath({ images }: Pick<Environment, "images">): string {
  return images.lockFile ?? DEFAULT_LOCK_FILE;
}

/** Returns the text of a lock file in which the given entries replace those of `lock`. */
export function formatUpdatedImageLock(lock: ImageLock, entries: ReadonlyMap<LockRole, LockedImage>): string {
  // The `runtime` image defaults to the backend image. Pin it first, so that a backend update does not change it.
  const runtime = entries.has("backend") ? selectRuntimeImage(lock) : lock.runtime;
  return `${JSON.stringify({ ...lock, runtime, ...Object.fromEntries(entries) }, null, 2)}\n`;
}

/** Replaces the given entries in the image lock file. @returns the images (by role) whose digest changed */
export function updateImageLock(file: string, entries: ReadonlyMap<LockRole, LockedImage>): LockRole[] {
  const before = readImageLock(file);
  replaceFile(file, formatUpdatedImageLock(before, entries));
  return [...entries].flatMap(([role, { digest }]) => (before[role]?.digest === digest ? [] : [role]));
}
