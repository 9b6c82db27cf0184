/**
 * Stores mirrored MinIO objects in a backup stream's folder. The file `objects-until` records the time up to which all
 * objects are mirrored.
 */
import { createHash, randomUUID } from "node:crypto";
import { existsSync, mkdirSync, rmSync, statfsSync, statSync } from "node:fs";
import { join } from "node:path";
import { formatBytes } from "../shared/format";
import type { ObjectVersion } from "./mirror-events";
import type { S3Client } from "./s3";
import { readTrimmedFile, replaceFileAtomically, fsyncFolder } from "./stream-files";

/** Number of parallel downloads. A small object's download mostly waits for the response or the disk. */
const CONCURRENCY = 8;

export class MirrorFolder {
  private readonly objects: string;
  private readonly incoming: string;
  /** Total size of the object downloads in progress, in bytes. */
  #pendingBytes = 0;
  /**
   * Whether the folders need an fsync. Initially true, because an earlier process may have crashed before its fsync.
   */
  #unsynced = true;

  /** @param folder the stream's folder. It must exist: creating it here could bring back a deleted stream. */
  constructor(
    private readonly folder: string,
    private readonly reserveBytes: number,
  ) {
    this.objects = join(folder, "objects");
    this.incoming = join(folder, "incoming");
    rmSync(this.incoming, { recursive: true, force: true });
    for (const path of [this.objects, this.incoming]) if (!existsSync(path)) mkdirSync(path, { mode: 0o700 });
  }

  /**
   * Returns the time after which objects may be missing from the folder. Both `now` and the result are epoch
   * milliseconds on the data node's clock.
   * @param elapsedMs monotonic time for which the mirror is known to have made no progress
   */
  missingSince(now: number, elapsedMs = 0): number {
    const until = Date.parse(readTrimmedFile(this.folder, "objects-until") ?? "");
    // If `objects-until` is missing or invalid, use the stream's start time. The base backup holds all older objects.
    const fileAge = Date.now() - statSync(join(this.folder, until ? "objects-until" : "stream.json")).mtimeMs;
    // If the system clock was set back, objects that are not mirrored yet can be dated before `until`. So also go back
    // from `now` by the time for which the mirror made no progress, and return the earlier time.
    return Math.min(until || now, now - Math.max(fileAge, elapsedMs));
  }

  /** Downloads the object versions that the folder does not contain yet. */
  async downloadMissing(s3: S3Client, versions: AsyncGenerator<ObjectVersion>): Promise<void> {
    const work = async () => {
      for await (const version of versions) await this.#download(s3, version);
    };
    // A failed download closes the shared generator, which stops the other workers. Wait for all of them, so that no
    // download outlives this call.
    const results = await Promise.allSettled(Array.from({ length: CONCURRENCY }, work));
    for (const result of results) if (result.status === "rejected") throw result.reason;
  }

  /**
   * Syncs the downloaded objects to disk, then records in `objects-until` that all objects written before `until` are
   * mirrored.
   */
  async markCompleteUntil(until: number): Promise<void> {
    if (this.#unsynced) {
      await fsyncFolder(this.objects);
      await fsyncFolder(this.folder);
      this.#unsynced = false;
    }
    await replaceFileAtomically(
      join(this.folder, "objects-until"),
      [Buffer.from(`${new Date(until).toISOString()}\n`)],
      this.#newTemporaryPath(),
    );
  }

  async #download(s3: S3Client, version: ObjectVersion): Promise<void> {
    const { bucket, key, versionId, modified } = version;
    const file = join(
      this.objects,
      `${modified}-${createHash("sha256")
        .update(JSON.stringify([bucket, key, versionId]))
        .digest("hex")
        .slice(0, 32)}`,
    );
    if (existsSync(`${file}.json`) && existsSync(file)) return;
    this.#requireFreeSpace(version.size);
    this.#pendingBytes += version.size;
    try {
      const response = await s3.getObject(bucket, version);
      const hash = createHash("sha256");
      let size = 0;
      async function* verifiedChunks(): AsyncGenerator<Buffer> {
        for await (const chunk of response) {
          hash.update(chunk);
          size += chunk.length;
          yield chunk;
        }
        if (size !== version.size)
          throw new Error(
            `MinIO reported a size of ${version.size} bytes for ${bucket}/${key}, but sent ${size} bytes`,
          );
      }
      this.#unsynced = true;
      await replaceFileAtomically(file, verifiedChunks(), this.#newTemporaryPath());
      const description = {
        bucket,
        key,
        versionId,
        modified: new Date(modified).toISOString(),
        size,
        sha256: hash.digest("hex"),
        contentType: response.headers["content-type"],
      };
      await replaceFileAtomically(
        `${file}.json`,
        [Buffer.from(`${JSON.stringify(description)}\n`)],
        this.#newTemporaryPath(),
      );
    } finally {
      this.#pendingBytes -= version.size;
    }
  }

  #requireFreeSpace(bytes: number): void {
    const { bavail, bsize } = statfsSync(this.folder);
    if (bavail * bsize - this.#pendingBytes - bytes >= this.reserveBytes) return;
    throw new Error(
      `not enough disk space for the next object (${formatBytes(bytes)}): ${formatBytes(bavail * bsize)} are free on the ` +
        `backup volume, and ${formatBytes(this.reserveBytes)} are reserved for Nomad and Consul. ` +
        "Fix: free space on the backup node (docs/guides/backup.md)",
    );
  }

  #newTemporaryPath(): string {
    return join(this.incoming, randomUUID());
  }
}
