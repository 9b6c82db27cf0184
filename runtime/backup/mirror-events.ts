/**
 * Subscribes to MinIO's object-created events, and splits them into batches by writing a marker object. MinIO publishes
 * an event before it acknowledges the write, and delivers events in order. So when the marker's event arrives, the
 * events of all previously acknowledged objects have arrived too, unless MinIO dropped one.
 */
import { createHash, randomUUID } from "node:crypto";
import type { MirrorSettings } from "./mirror-settings";
import type { S3Client } from "./s3";

/**
 * Smallest assumed capacity of MinIO's per-listener event queue, used to detect that MinIO may have silently dropped
 * events. The real capacity is one event per 3.4 MiB of MinIO's memory limit, 300 by default. It would be this low only
 * with too little memory for MinIO to run.
 */
export const MIN_EVENT_QUEUE_CAPACITY = 32;
/**
 * Maximum number of object versions in a batch. Limits memory use while a large download blocks the mirror. Further
 * events are discarded, and a bucket listing finds their objects.
 */
export const MAX_BATCH_SIZE = 10_000;
/**
 * Idle timeout of the event stream. MinIO pings every second, so ten missed pings mean a dead peer, not a busy link.
 */
const IDLE_TIMEOUT_MS = 10_000;
/** Time to wait for the marker's event. After that, the marker or its event is considered lost. */
const MARKER_TIMEOUT_MS = IDLE_TIMEOUT_MS;

export interface ObjectVersion {
  bucket: string;
  key: string;
  versionId: string;
  /** Modification time on the data node's clock, in epoch milliseconds. */
  modified: number;
  size: number;
}

/** The fields of an S3 event notification that the mirror reads. */
interface S3Event {
  eventTime: string;
  s3: {
    bucket: { name: string };
    object: { key: string; size?: number; eTag?: string; versionId?: string; sequencer: string };
  };
}

/** The object versions created between two consecutive marker objects. */
interface EventBatch {
  /** Write time of the marker object that ended this batch of events, in epoch ms on the data node's clock. */
  until: number;
  /** Object versions whose MinIO events arrived since that of the previous marker object (the batch delimiter). */
  versions: ObjectVersion[];
  /** False if an event may have been dropped. */
  complete: boolean;
}

type BucketSettings = Pick<MirrorSettings, "buckets" | "markerBucket">;

/**
 * Collects MinIO events into a batch until the expected marker's event arrives, and detects whether events may have
 * been dropped. Local times (`sentAt`, `arrivedAt`) are monotonic milliseconds.
 */
export class EventBatcher {
  private readonly buckets: readonly string[];
  private readonly markerBucket: string;
  #versions: ObjectVersion[] = [];
  #discarded = false;
  /** Local arrival times of the most recent events, oldest first. */
  readonly #arrivals: number[] = [];
  /**
   * Shortest time in which MinIO's event queue could have filled, used to detect dropped events: the minimum of
   * `publish time of the last event - arrival time of the first` over every MIN_EVENT_QUEUE_CAPACITY consecutive
   * events. Includes the offset between the data node's clock and the local clock.
   */
  #minWindowGap = Infinity;
  /** Upper bound of `data node's clock - local clock`, measured when the previous batch of events ended. */
  #clockOffset = -Infinity;
  #marker: { eTag: string; sentAt: number } | undefined;

  constructor({ buckets, markerBucket }: BucketSettings) {
    this.buckets = buckets;
    this.markerBucket = markerBucket;
  }

  /** Registers the ETag of the marker object that is about to be written. That marker's event ends the batch. */
  expectMarker(eTag: string, sentAt: number): void {
    this.#marker = { eTag, sentAt };
  }

  /** Records an event. Returns the finished batch if the event belongs to the expected marker. */
  add({ eventTime, s3: { bucket, object } }: S3Event, arrivedAt: number): EventBatch | undefined {
    const published = Date.parse(eventTime);
    if (Number.isNaN(published)) throw new Error("MinIO sent an event without a time");
    this.#arrivals.push(arrivedAt);
    if (this.#arrivals.length === MIN_EVENT_QUEUE_CAPACITY)
      this.#minWindowGap = Math.min(this.#minWindowGap, published - Number(this.#arrivals.shift()));
    const marker = this.#marker;
    if (marker && bucket.name === this.markerBucket && object.eTag === marker.eTag)
      return this.#finishBatch(published, marker.sentAt);
    if (!this.buckets.includes(bucket.name)) return undefined;
    if (this.#versions.length === MAX_BATCH_SIZE) this.#discarded = true;
    // An event's `sequencer` is the version's modification time in nanoseconds, in hexadecimal.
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

  #finishBatch(until: number, sentAt: number): EventBatch {
    // Add 1 ms, because MinIO truncates event times to milliseconds.
    const clockOffset = until + 1 - sentAt;
    // Events may have been dropped if MinIO published a full queue of them before this process received the first.
    // The clock offsets convert this process's receive times to MinIO's clock for that comparison.
    const overflowed = this.#minWindowGap <= Math.max(clockOffset, this.#clockOffset);
    const batch = { until, versions: this.#versions, complete: !overflowed && !this.#discarded };
    this.#versions = [];
    this.#discarded = false;
    this.#minWindowGap = Infinity;
    this.#clockOffset = clockOffset;
    this.#marker = undefined;
    return batch;
  }
}

/**
 * Subscribes to MinIO's object-created events and reads them in the background. A failure aborts `connection`, which
 * cancels all requests of `s3`.
 * @returns a function that writes a marker object and waits for the batch that it ends. Calls must not overlap.
 */
export async function subscribeToObjectEvents(
  s3: S3Client,
  settings: BucketSettings,
  connection: AbortController,
): Promise<() => Promise<EventBatch>> {
  const { signal } = connection;
  const batcher = new EventBatcher(settings);
  let waiting: { resolve: (batch: EventBatch) => void; reject: (reason: unknown) => void } | undefined;
  const idleTimer = setTimeout(
    () =>
      connection.abort(new Error(`MinIO at ${s3.endpoint} sent no events or pings for ${IDLE_TIMEOUT_MS / 1000} s`)),
    IDLE_TIMEOUT_MS,
  );
  signal.addEventListener("abort", () => {
    clearTimeout(idleTimer);
    waiting?.reject(signal.reason);
  });
  // Use one subscription for all buckets, because events are not ordered across subscriptions.
  const response = await s3.get("/?events=s3%3AObjectCreated%3A%2A&ping=1");

  async function readEvents(): Promise<never> {
    let rest = "";
    for await (const text of response.setEncoding("utf8")) {
      signal.throwIfAborted();
      idleTimer.refresh();
      const lines = (rest + text).split("\n");
      rest = lines.pop() ?? "";
      for (const event of lines.flatMap((line) => JSON.parse(line).Records ?? [])) {
        const batch = batcher.add(event, performance.now());
        if (batch) waiting?.resolve(batch);
      }
    }
    throw new Error(`MinIO at ${s3.endpoint} closed its event stream`);
  }
  readEvents().catch((error) => connection.abort(error));

  return async () => {
    signal.throwIfAborted();
    const body = randomUUID();
    const arrived = new Promise<EventBatch>((resolve, reject) => (waiting = { resolve, reject }));
    const timer = setTimeout(
      () =>
        connection.abort(
          new Error(`MinIO sent no event for the mirror's marker object within ${MARKER_TIMEOUT_MS / 1000} s`),
        ),
      MARKER_TIMEOUT_MS,
    );
    try {
      batcher.expectMarker(createHash("md5").update(body).digest("hex"), performance.now());
      const [batch] = await Promise.all([arrived, s3.put(settings.markerBucket, "marker", body)]);
      return batch;
    } finally {
      clearTimeout(timer);
    }
  };
}
