/** Updates images.lock.json with a registry's digests, so that each deploy is a reviewable change of digests. */
import type { ImageLock, ImageRole, LockedImage } from "../../contracts/images";
import { readImageLock } from "../../environments/files";
import type { Environment } from "../../environments/schema";
import { replaceFile } from "./replace-file";

/** The committed lock file, used unless the environment sets `images.lockFile`. */
const DEFAULT_LOCK_FILE = "images.lock.json";

export function imageLockPath({ images }: Pick<Environment, "images">): string {
  return images.lockFile ?? DEFAULT_LOCK_FILE;
}

/** Replaces the given entries in the lock file. @returns the roles whose digest changed */
export function updateImageLock(file: string, entries: ReadonlyMap<ImageRole, LockedImage>): ImageRole[] {
  const before = readImageLock(file);
  const after: ImageLock = { ...before, ...Object.fromEntries(entries) };
  replaceFile(file, `${JSON.stringify(after, null, 2)}\n`);
  return [...entries.keys()].filter((role) => before[role].digest !== after[role].digest);
}
