/**
 * Mirrors new MinIO object versions into the current stream's folder. Follows MinIO's events, and lists the buckets
 * only when events may have been missed.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { describeError } from "../shared/errors";
import { subscribeToObjectEvents, type ObjectVersion } from "./mirror-events";
import { MirrorFolder } from "./mirror-folder";
import type { MirrorSettings } from "./mirror-settings";
import { S3Client, type S3Credentials } from "./s3";
import { readCurrentBackupStream, readTrimmedFile } from "./stream-files";

/** Interval between two marker objects, each of which ends a batch of events. Adds to the age of the recovery point. */
const MARKER_INTERVAL_MS = 1_000;
/**
 * Extra time that a bucket listing looks back. MinIO timestamps a version shortly before it appears in listings, and
 * the data node's clock may be adjusted.
 */
const LISTING_MARGIN_MS = 60_000;
/**
 * Maximum delay between retries after a persistent failure, such as a full disk. Retries back off because each one
 * lists all buckets.
 */
const MAX_RETRY_DELAY_MS = 30_000;

export class ObjectMirror {
  /** The error that currently prevents objects from being mirrored, if any. */
  problem: string | undefined = undefined;
  /**
   * Number of bucket listings since the mirror last made progress (advanced `objects-until`). Determines the retry
   * backoff.
   */
  #listings = 0;
  /**
   * Monotonic time at which the last fully mirrored batch of events began. Initially, the time at which the mirror was
   * created.
   */
  #completeAt = performance.now();

  constructor(
    private readonly settings: MirrorSettings,
    private readonly key: S3Credentials,
    private readonly log: (message: string) => void,
  ) {}

  async run(): Promise<never> {
    for (;;) {
      const connection = new AbortController();
      const listings = this.#listings;
      try {
        const id = this.#activeStreamId();
        if (id !== undefined) await this.#mirrorStream(id, connection);
      } catch (error) {
        const cause = connection.signal.reason ?? error;
        const fix = [403, 404].includes(cause.status)
          ? ". Fix: if this persists, deploy data-plane, which creates the bucket for the mirror's marker object and the backup's MinIO policy"
          : "";
        const problem = `objects are not mirrored: ${describeError(cause)}${fix}`;
        if (problem !== this.problem) this.log(problem);
        this.problem = problem;
      } finally {
        connection.abort();
      }
      await sleep(
        this.#listings > listings
          ? Math.min(MARKER_INTERVAL_MS * 2 ** (this.#listings - 1), MAX_RETRY_DELAY_MS)
          : MARKER_INTERVAL_MS / 2,
      );
    }
  }

  /** Returns the current stream's id, or undefined if there is no stream or it has ended. */
  #activeStreamId(): string | undefined {
    const stream = readCurrentBackupStream(this.settings.streamsFolder);
    return stream && readTrimmedFile(stream.folder, "ended") === undefined ? stream.id : undefined;
  }

  /** Mirrors objects into one stream's folder. Throws when the stream ends or the connection to MinIO fails. */
  async #mirrorStream(id: string, connection: AbortController): Promise<never> {
    const { streamsFolder, objectstore, buckets, reserveBytes } = this.settings;
    const folder = new MirrorFolder(`${streamsFolder}/${id}`, reserveBytes);
    const s3 = new S3Client({ endpoint: objectstore, ...this.key }, connection.signal);
    // Check for the stream's end on a timer, so that a long download does not delay the switch to the next stream.
    const watch = setInterval(() => {
      try {
        if (this.#activeStreamId() !== id) throw new Error(`the continuous backup stream ${id} has ended`);
      } catch (error) {
        connection.abort(error);
      }
    }, MARKER_INTERVAL_MS / 2);
    connection.signal.addEventListener("abort", () => clearInterval(watch));

    const nextBatch = await subscribeToObjectEvents(s3, this.settings, connection);
    for (let first = true; ; first = false) {
      const started = performance.now();
      const { until, versions, complete } = await nextBatch();
      if (first || !complete) {
        const since = folder.missingSince(until, performance.now() - this.#completeAt) - LISTING_MARGIN_MS;
        this.log(
          `stream ${id}: listing versions since ${new Date(since).toISOString()} after ${first ? "connecting" : "a burst of events"}`,
        );
        this.#listings += 1;
        await folder.downloadMissing(s3, listVersions(s3, buckets, since));
      }
      if (versions.length > 0) await folder.downloadMissing(s3, toAsyncGenerator(versions));
      await folder.markCompleteUntil(until);
      this.#completeAt = started;
      if (this.problem !== undefined) this.log(`stream ${id}: objects are mirrored again`);
      this.problem = undefined;
      this.#listings = 0;
      await sleep(Math.max(0, MARKER_INTERVAL_MS - (performance.now() - started)));
    }
  }
}

/**
 * Yields all object versions modified at or after `since`. Includes noncurrent versions, because a database row may
 * reference an object that was deleted later.
 */
async function* listVersions(s3: S3Client, buckets: readonly string[], since: number): AsyncGenerator<ObjectVersion> {
  for (const bucket of buckets)
    for await (const { versions } of s3.listVersionsByKey(bucket))
      for (const version of versions) if (!version.marker && version.modified >= since) yield { bucket, ...version };
}

async function* toAsyncGenerator(versions: readonly ObjectVersion[]): AsyncGenerator<ObjectVersion> {
  yield* versions;
}
