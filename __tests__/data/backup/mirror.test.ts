/** Tests when a batch of MinIO events counts as complete, and from which time a stream's folder may lack objects. */
import { mkdtempSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { STREAM_FILES } from "../../../contracts/backup-stream";
import { EventBatcher, MAX_BATCH_SIZE, MIN_EVENT_QUEUE_CAPACITY } from "../../../runtime/backup/mirror-events";
import { MirrorFolder } from "../../../runtime/backup/mirror-folder";

/** Time on the data node's clock when the mirror's monotonic clock reads 0. */
const EPOCH = Date.parse("2026-01-01T00:00:00Z");
const LATENCY_MS = 10;

/** Returns a MinIO event with only the fields that the mirror reads. */
function event(bucket: string, at: number, eTag = "0") {
  const sequencer = (BigInt(EPOCH + at) * 1_000_000n + 999_999n).toString(16).toUpperCase();
  const object = { key: "key", size: 3, eTag, versionId: "v", sequencer };
  return { eventTime: new Date(EPOCH + at).toISOString(), s3: { bucket: { name: bucket }, object } };
}

describe("a batch of MinIO events in the object mirror", () => {
  let batcher: EventBatcher;
  beforeEach(() => void (batcher = new EventBatcher({ buckets: ["files"], markerBucket: "marker" })));

  function cut(sentAt: number, arrivedAt = sentAt + 2 * LATENCY_MS) {
    batcher.expectMarker("mine", sentAt);
    return batcher.add(event("marker", sentAt + LATENCY_MS, "mine"), arrivedAt);
  }
  function publish(count: number, published: (n: number) => number, arrived: (n: number) => number) {
    for (let n = 0; n < count; n += 1) batcher.add(event("files", published(n)), arrived(n));
  }

  test("ends at the mirror's own marker object, and holds the marker's time and only versions from mirrored buckets", () => {
    batcher.expectMarker("mine", 0);
    for (const other of [event("files", 1, "mine"), event("elsewhere", 2), event("marker", 3, "another mirror's")])
      expect(batcher.add(other, 5)).toBeUndefined();
    expect(cut(1_000)).toEqual({
      until: EPOCH + 1_010,
      complete: true,
      versions: [{ bucket: "files", key: "key", versionId: "v", modified: EPOCH + 1, size: 3 }],
    });
    expect(cut(2_000)?.versions).toEqual([]);
  });

  test("is flagged as complete when 200 events a second arrive without delay", () => {
    publish(
      200,
      (n) => n * 5,
      (n) => n * 5 + LATENCY_MS,
    );
    expect(cut(1_000)?.complete).toBe(true);
  });

  test.each([
    [MIN_EVENT_QUEUE_CAPACITY - 1, true],
    [MIN_EVENT_QUEUE_CAPACITY, false],
  ])(
    "with %i events queued at once has its complete flag set to %s, because a full queue may drop events",
    (count, complete) => {
      publish(
        count,
        (n) => n,
        () => 500,
      );
      expect(cut(1_000)?.complete).toBe(complete);
      expect(cut(2_000)?.complete).toBe(true);
    },
  );

  test("is flagged as incomplete if its events and those of the previous batch together filled MinIO's event queue", () => {
    publish(
      MIN_EVENT_QUEUE_CAPACITY - 2,
      (n) => n,
      () => 500,
    );
    expect(cut(100, 500)?.complete).toBe(true);
    publish(
      1,
      () => 200,
      () => 500,
    );
    expect(cut(1_100)?.complete).toBe(false);
  });

  test("is truncated and flagged as incomplete when it exceeds the maximum batch size", () => {
    publish(
      MAX_BATCH_SIZE + 1,
      (n) => n * 5,
      (n) => n * 5 + LATENCY_MS,
    );
    const batch = cut(MAX_BATCH_SIZE * 6);
    expect([batch?.complete, batch?.versions.length]).toEqual([false, MAX_BATCH_SIZE]);
  });
});

describe("the time from which the object mirror may be missing objects", () => {
  let path: string;
  let folder: MirrorFolder;
  beforeEach(() => {
    path = mkdtempSync(join(tmpdir(), "gvfx-stream-"));
    const anHourAgo = Date.now() / 1000 - 3_600;
    writeFileSync(join(path, STREAM_FILES.identity), "{}");
    utimesSync(join(path, STREAM_FILES.identity), anHourAgo, anHourAgo);
    folder = new MirrorFolder(path, 0);
  });
  afterEach(() => rmSync(path, { recursive: true }));

  test.each([undefined, "", "damaged"])(
    "is the start of the backup stream if the mirror's progress file (objects-until) is missing or invalid: %j",
    (text) => {
      if (text !== undefined) writeFileSync(join(path, STREAM_FILES.objectsUntil), text);
      expect((EPOCH - folder.missingSince(EPOCH)) / 3_600_000).toBeCloseTo(1, 1);
    },
  );

  test("is the time in the mirror's progress file, or is computed from how long the mirror has stalled if the clock was set back", async () => {
    await folder.markCompleteUntil(EPOCH);
    expect(folder.missingSince(EPOCH + 600_000)).toBe(EPOCH);
    expect(folder.missingSince(EPOCH - 300_000, 300_000)).toBe(EPOCH - 600_000);
    const written = new Date(Date.now() - 3_600_000);
    utimesSync(join(path, STREAM_FILES.objectsUntil), written, written);
    expect((EPOCH - folder.missingSince(EPOCH)) / 3_600_000).toBeCloseTo(1, 1);
  });
});
