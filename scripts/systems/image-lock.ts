/** images.lock.json: read, and written with what a registry has, so a deploy is a change of digests that people review. */
import type { ImageLock, ImageRole, LockedImage } from "../../contracts/images";
import { readImageLock } from "../../environments/files";
import type { Environment } from "../../environments/schema";
import { replaceFile } from "./replace-file";

/** The committed file, where an environment has none of its own. */
const COMMITTED = "images.lock.json";

export function lockFileOf({ images }: Pick<Environment, "images">): string {
  return images.lockFile ?? COMMITTED;
}

/** Replaces the entries of some images. @returns roles whose digest is another than before */
export function updateLock(file: string, entries: ReadonlyMap<ImageRole, LockedImage>): ImageRole[] {
  const before = readImageLock(file);
  const after: ImageLock = { ...before, ...Object.fromEntries(entries) };
  replaceFile(file, `${JSON.stringify(after, null, 2)}\n`);
  return [...entries.keys()].filter((role) => before[role].digest !== after[role].digest);
}
