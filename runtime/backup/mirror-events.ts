/**
 * MinIO's events about new objects, cut into batches by a marker object. MinIO publishes an event before it
 * acknowledges the write, and delivers events in order. So when a marker's event arrives, every object that was
 * acknowledged before it has been announced, unless MinIO dropped an event.
 */
import { createHash, randomUUID } from "node:crypto";
import type { MirrorSettings } from "./mirror-settings";
import type { S3 } from "./s3";

/**
 * MinIO silently drops an event when the listener's queue is full. That queue has one place per 3.4 MiB of
 * MinIO's memory limit: 300 by default, and this many at a limit too low to run with.
 */
export const SHORTEST_QUEUE = 32;
/** Bounds memory while a large download holds up the mirror. A listing finds what was discarded. */
export const LARGEST_BATCH = 10_000;
/** MinIO pings every second. Ten missed pings mean a dead peer, not a busy link. */
const SILENCE_MS = 10_000;
/** As long as the silence: after that the marker or its event is lost. */
const MARKER_MS = SILENCE_MS;

export interface ObjectVersion {
  bucket: string;
  key: string;
  versionId: string;
  modified: number;
  size: number;
}

export interface S3Event {
  eventTime: string;
  s3: {
    bucket: { name: string };
    object: { key: string; size?: number; eTag?: string; versionId?: string; sequencer: string };
  };
}

export interface Batch {
  /** The marker's time by the data node's clock, epoch ms. */
  until: number;
  /** Announced since the marker before. */
  versions: ObjectVersion[];
  /** False if an event may have been dropped. */
  complete: boolean;
}

type BucketSettings = Pick<MirrorSettings, "buckets" | "markerBucket">;

/** Collects events until the expected marker. Local times are monotonic milliseconds. */
export class Batcher {
  private readonly buckets: readonly string[];
  private readonly markerBucket: string;
  #versions: ObjectVersion[] = [];
  #discarded = false;
  /** When the latest events arrived. */
  readonly #arrivals: number[] = [];
  /** The least `published(last) - arrived(first)` over every SHORTEST_QUEUE consecutive events. It spans both clocks. */
  #narrowest = Infinity;
  /** Upper bound of `data node's clock - local clock` at the previous marker. */
  #clockOffset = -Infinity;
  #marker: { eTag: string; sentAt: number } | undefined;

  constructor({ buckets, markerBucket }: BucketSettings) {
    this.buckets = buckets;
    this.markerBucket = markerBucket;
  }

  /** @param eTag of the marker that is about to be written */
  expect(eTag: string, sentAt: number): void {
    this.#marker = { eTag, sentAt };
  }

  /** @returns the batch that this event ends */
  add({ eventTime, s3: { bucket, object } }: S3Event, arrivedAt: number): Batch | undefined {
    const published = Date.parse(eventTime);
    if (Number.isNaN(published)) throw new Error("MinIO sent an event without a time");
    this.#arrivals.push(arrivedAt);
    if (this.#arrivals.length === SHORTEST_QUEUE)
      this.#narrowest = Math.min(this.#narrowest, published - Number(this.#arrivals.shift()));
    const marker = this.#marker;
    if (marker && bucket.name === this.markerBucket && object.eTag === marker.eTag)
      return this.#cut(published, marker.sentAt);
    if (!this.buckets.includes(bucket.name)) return undefined;
    if (this.#versions.length === LARGEST_BATCH) this.#discarded = true;
    // The sequencer is the version's modification time in nanoseconds.
    else
      this.#versions.push({
        bucket: bucket.name,
        key: object.key,
        versionId: object.versionId || "null",
        modified: Number(BigInt(`0x${object.sequencer}`) / 1_000_000n),
        size: object.size ?? 0,
      });
    return undefined;
  }

  #cut(until: number, sentAt: number): Batch {
    // Event times are truncated to milliseconds.
    const clockOffset = until + 1 - sentAt;
    // The queue can only have been full if a queue's worth of events was published before the first of them arrived.
    const overflowed = this.#narrowest <= Math.max(clockOffset, this.#clockOffset);
    const batch = { until, versions: this.#versions, complete: !overflowed && !this.#discarded };
    this.#versions = [];
    this.#discarded = false;
    this.#narrowest = Infinity;
    this.#clockOffset = clockOffset;
    this.#marker = undefined;
    return batch;
  }
}

/**
 * Subscribes, and reads events as they come. A failure aborts `connection`, which ends every request of `s3`.
 * @returns writes a marker and waits for its batch; one call at a time
 */
export async function subscribe(
  s3: S3,
  settings: BucketSettings,
  connection: AbortController,
): Promise<() => Promise<Batch>> {
  const { signal } = connection;
  const batcher = new Batcher(settings);
  let waiting: { resolve: (batch: Batch) => void; reject: (reason: unknown) => void } | undefined;
  const silence = setTimeout(
    () => connection.abort(new Error(`MinIO at ${s3.endpoint} was silent for ${SILENCE_MS / 1000} s`)),
    SILENCE_MS,
  );
  signal.addEventListener("abort", () => {
    clearTimeout(silence);
    waiting?.reject(signal.reason);
  });
  // One subscription for all buckets: separate ones would have no order among them.
  const response = await s3.get("/?events=s3%3AObjectCreated%3A%2A&ping=1");

  async function drain(): Promise<never> {
    let rest = "";
    for await (const text of response.setEncoding("utf8")) {
      signal.throwIfAborted();
      silence.refresh();
      const lines = (rest + text).split("\n");
      rest = lines.pop() ?? "";
      for (const event of lines.flatMap((line) => JSON.parse(line).Records ?? [])) {
        const batch = batcher.add(event, performance.now());
        if (batch) waiting?.resolve(batch);
      }
    }
    throw new Error(`MinIO at ${s3.endpoint} closed its event stream`);
  }
  drain().catch((error) => connection.abort(error));

  return async () => {
    signal.throwIfAborted();
    const body = randomUUID();
    const arrived = new Promise<Batch>((resolve, reject) => (waiting = { resolve, reject }));
    const timer = setTimeout(
      () => connection.abort(new Error(`the marker's event did not arrive within ${MARKER_MS / 1000} s`)),
      MARKER_MS,
    );
    try {
      batcher.expect(createHash("md5").update(body).digest("hex"), performance.now());
      const [batch] = await Promise.all([arrived, s3.put(settings.markerBucket, "marker", body)]);
      return batch;
    } finally {
      clearTimeout(timer);
    }
  };
}
