/**
 * Copies every MinIO object that a row in the Postgres dump may reference: all current objects, and those deleted since
 * the dump began. This set is complete, because an object is written before the row that references it, and the
 * versioned buckets retain deleted objects.
 */
import { createHash } from "node:crypto";
import { createWriteStream, mkdirSync, rmSync, statfsSync, writeFileSync, appendFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { Transform } from "node:stream";
import { pipeline } from "node:stream/promises";
import pMap from "p-map";
import pRetry from "p-retry";
import { formatBytes } from "../shared/format";
import type { S3Client, ListedObjectVersion } from "./s3";

/**
 * Number of parallel downloads. A small object's download mostly waits for the response, but more parallelism would
 * take disk and network bandwidth from the app.
 */
const CONCURRENCY = 8;
const MAX_ATTEMPTS = 4;
/** Delay before the first retry of a download. It doubles for each further retry, which gives MinIO time to restart. */
const FIRST_RETRY_DELAY_MS = 1_000;
/** Number of objects that are downloaded before their inventory lines are written. Keeps memory use constant. */
const BATCH_SIZE = 512;

/** One object's line in the backup's inventory, `objects.jsonl`. */
export interface ObjectInventoryLine {
  bucket: string;
  key: string;
  size: number;
  sha256: string;
  contentType?: string;
  deleted?: true;
}

/** A bucket's totals in the backup manifest. `digest` is the SHA-256 of the bucket's inventory lines. */
interface BucketTotals {
  objects: number;
  bytes: number;
  deletedSinceStart: number;
  digest: string;
}

/** The version of an object to back up. `deleted` is true if the object's latest version is a delete marker. */
interface SelectedVersion {
  version: ListedObjectVersion;
  deleted: boolean;
}

interface CopyOptions {
  folder: string;
  /** Path of the inventory file, which gets one JSON line per object. */
  inventory: string;
  /** Objects deleted at or after this time (epoch milliseconds) are copied too. */
  deletedAfter: number;
  /** Space that must stay free on the disk that holds `folder`. */
  reserveBytes: number;
  pauseMs?: number;
  log: (message: string) => void;
}

/**
 * Selects the version of an object to back up. Returns undefined if the object was deleted before `deletedAfter`.
 * @param versions all versions of one key, newest first
 * @param deletedAfter epoch milliseconds
 */
export function selectVersionToBackUp(
  versions: readonly ListedObjectVersion[],
  deletedAfter: number,
): SelectedVersion | undefined {
  const [current] = versions;
  if (current === undefined) return undefined;
  if (!current.marker) return { version: current, deleted: false };
  if (current.modified < deletedAfter) return undefined;
  const version = versions.find(({ marker }) => !marker);
  return version && { version, deleted: true };
}

/** Returns the reason why an object key is unsafe as a relative file path, or undefined if it is safe. */
export function findUnsafeKeyReason(key: string): string | undefined {
  if (key.length === 0 || key.includes("\0")) return "it is empty or holds a zero byte";
  const parts = key.split("/");
  if (parts.some((part) => part === "" || part === "." || part === "..")) return "a path segment is empty, . or ..";
  if (parts.some((part) => Buffer.byteLength(part) > 255)) return "a part of it is longer than a file's name may be";
  return undefined;
}

export async function copyObjects(
  s3: S3Client,
  buckets: readonly string[],
  { folder, inventory, deletedAfter, reserveBytes, pauseMs = FIRST_RETRY_DELAY_MS, log }: CopyOptions,
): Promise<Record<string, BucketTotals>> {
  rmSync(folder, { recursive: true, force: true });
  writeFileSync(inventory, "", { mode: 0o600 });
  const counts: Record<string, BucketTotals> = {};
  for (const bucket of buckets) {
    mkdirSync(join(folder, bucket), { recursive: true, mode: 0o700 });
    const count = { objects: 0, bytes: 0, deletedSinceStart: 0 };
    const digest = createHash("sha256");
    const copy = async (batch: SelectedVersion[]) => {
      requireFreeSpace(
        folder,
        batch.reduce((bytes, { version }) => bytes + version.size, 0),
        reserveBytes,
      );
      const download = async ({ version, deleted }: SelectedVersion): Promise<ObjectInventoryLine> => {
        const { sha256, contentType } = await pRetry(
          () => downloadObject(s3, bucket, version, join(folder, bucket, version.key)),
          {
            retries: MAX_ATTEMPTS - 1,
            minTimeout: pauseMs,
            shouldRetry({ error }) {
              // Do not retry a 4xx response, which would only recur.
              if (((error as { status?: number }).status ?? 500) < 500) return false;
              log(`${bucket}/${version.key}: ${error.message}; retrying`);
              return true;
            },
          },
        );
        return {
          bucket,
          key: version.key,
          size: version.size,
          sha256,
          ...(contentType ? { contentType } : {}),
          ...(deleted ? { deleted: true } : {}),
        };
      };
      const lines = await pMap(batch, download, { concurrency: CONCURRENCY });
      for (const line of lines) {
        count.objects += 1;
        count.bytes += line.size;
        count.deletedSinceStart += Number(line.deleted ?? false);
      }
      const text = lines.map((line) => `${JSON.stringify(line)}\n`).join("");
      digest.update(text);
      appendFileSync(inventory, text);
    };
    let batch: SelectedVersion[] = [];
    for await (const { key, versions } of s3.listVersionsByKey(bucket)) {
      const object = selectVersionToBackUp(versions, deletedAfter);
      if (!object) continue;
      const unsafe = findUnsafeKeyReason(key);
      if (unsafe)
        throw new Error(
          `the object ${JSON.stringify(key)} of ${bucket} cannot be backed up as a file: ${unsafe}; Convex never writes such a key, so find out which client wrote the object, and delete or rename it`,
        );
      batch.push(object);
      if (batch.length >= BATCH_SIZE) {
        await copy(batch);
        batch = [];
      }
    }
    await copy(batch);
    counts[bucket] = { ...count, digest: digest.digest("hex") };
    log(
      `${bucket}: ${count.objects} objects, ${count.bytes} bytes${count.deletedSinceStart ? `, ${count.deletedSinceStart} of them deleted since the dump began` : ""}`,
    );
  }
  return counts;
}

/** Throws if writing `bytes` to `folder` would leave less than `reserve` bytes free. */
function requireFreeSpace(folder: string, bytes: number, reserve: number): void {
  const { bavail, bsize } = statfsSync(folder);
  const free = bavail * bsize;
  if (free - bytes >= reserve) return;
  throw new Error(
    `not enough disk space for the next objects (${formatBytes(bytes)}): ${formatBytes(free)} are free on the disk of ` +
      `Nomad's data folder, and ${formatBytes(reserve)} are reserved for the Nomad and Consul servers that share it. ` +
      "Fix: free disk space on this node (docs/guides/backup.md), or give it a larger disk",
  );
}

async function downloadObject(
  s3: S3Client,
  bucket: string,
  version: ListedObjectVersion,
  file: string,
): Promise<Pick<ObjectInventoryLine, "sha256" | "contentType">> {
  const response = await s3.getObject(bucket, version);
  mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
  const hash = createHash("sha256");
  let size = 0;
  const hashingStream = new Transform({
    transform(chunk, _encoding, done) {
      hash.update(chunk);
      size += chunk.length;
      done(null, chunk);
    },
  });
  await pipeline(response, hashingStream, createWriteStream(file, { mode: 0o600 }));
  if (size !== version.size)
    throw new Error(`MinIO listed the object's size as ${version.size} bytes, but sent ${size} bytes`);
  const contentType = response.headers["content-type"];
  return { sha256: hash.digest("hex"), contentType };
}
