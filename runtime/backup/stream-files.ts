/** Reads and writes the files of contracts/backup-stream.ts, which other tasks change at the same time. */
import { readFileSync } from "node:fs";
import { open, rename } from "node:fs/promises";
import { join } from "node:path";

/** @returns trimmed; undefined if the file is missing or empty */
export function readValue(folder: string, name: string): string | undefined {
  try {
    return readFileSync(join(folder, name), "utf8").trim() || undefined;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}

export function currentStream(streamsFolder: string): { id: string; folder: string } | undefined {
  const id = readValue(streamsFolder, "current");
  if (id === undefined) return undefined;
  if (!/^[0-9a-z]+$/.test(id))
    throw new Error(
      `${join(streamsFolder, "current")} does not hold a stream's id. Fix: delete it and restart gvfx-backup-stream`,
    );
  return { id, folder: join(streamsFolder, id) };
}

/**
 * Replaces a file atomically. Its content is on disk before it has its name.
 * @param temporary on the same file system
 */
export async function replaceFile(
  file: string,
  chunks: Iterable<Buffer> | AsyncIterable<Buffer>,
  temporary = `${file}.new`,
): Promise<void> {
  const handle = await open(temporary, "w", 0o600);
  try {
    // Unlike write(), this does not stop after a part of the chunk.
    for await (const chunk of chunks) await handle.writeFile(chunk);
    await handle.sync();
  } finally {
    await handle.close();
  }
  await rename(temporary, file);
}

/** Makes the names in a folder survive a power loss. */
export async function syncFolder(folder: string): Promise<void> {
  const handle = await open(folder, "r");
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}
