/** Reads and writes a backup stream's files (contracts/backup-stream.ts), which other tasks modify concurrently. */
import { readFileSync } from "node:fs";
import { open, rename } from "node:fs/promises";
import { join } from "node:path";

/** Returns a file's trimmed content, or undefined if the file is missing or empty. */
export function readTrimmedFile(folder: string, name: string): string | undefined {
  try {
    return readFileSync(join(folder, name), "utf8").trim() || undefined;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}

export function readCurrentBackupStream(streamsFolder: string): { id: string; folder: string } | undefined {
  const id = readTrimmedFile(streamsFolder, "current");
  if (id === undefined) return undefined;
  if (!/^[0-9a-z]+$/.test(id))
    throw new Error(
      `${join(streamsFolder, "current")} does not hold a stream's id. Fix: delete it and restart gvfx-backup-stream`,
    );
  return { id, folder: join(streamsFolder, id) };
}

/**
 * Replaces a file atomically: writes a temporary file, syncs it to disk, and renames it.
 * @param temporary path of the temporary file, which must be on the same file system as `file`
 */
export async function replaceFileAtomically(
  file: string,
  chunks: Iterable<Buffer> | AsyncIterable<Buffer>,
  temporary = `${file}.new`,
): Promise<void> {
  const handle = await open(temporary, "w", 0o600);
  try {
    // Use writeFile(), because write() may write only part of a chunk.
    for await (const chunk of chunks) await handle.writeFile(chunk);
    await handle.sync();
  } finally {
    await handle.close();
  }
  await rename(temporary, file);
}

/** Calls fsync on a folder, so that its entries survive a power loss. */
export async function fsyncFolder(folder: string): Promise<void> {
  const handle = await open(folder, "r");
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}
