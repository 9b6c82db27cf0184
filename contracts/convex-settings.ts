/**
 * Tuning variables ("knobs") of the Convex backend. Its defaults assume far more memory than the task has, so they are
 * derived from the task's limit (docs/decisions/0005-data-plane.md#convexs-settings-follow-its-memory-limit). Convex ignores an unknown variable silently:
 * add each name to __tests__/contracts/convex-knobs.json after checking it in Convex's source.
 *
 * After a change of Convex's image, compare that list with `crates/common/src/knobs.rs`. Convex logs `Overriding NAME`
 * when it first reads a value that differs from its default.
 */
import { Duration, Size } from "./units";

/**
 * Age after which Convex refuses to start or resume an import (Convex's default). The object store's expiry of import
 * uploads is derived from it.
 */
export const MAX_IMPORT_AGE = Duration.days(7);

/** The smallest supported memory limit for Convex. It fits four V8 isolates, as many as deploying functions needs. */
export const MIN_CONVEX_MEMORY = Size.mebibytes(1_536);

/**
 * Bytes of documents and index entries that Convex may commit per second. Above this limit, an import waits, but the
 * app's mutations fail. The limit allows about four 8 MiB import batches per second; Convex's default allows half a
 * batch.
 */
const WRITE_LIMIT = Size.mebibytes(32);

/**
 * Convex's fixed memory use, whatever the task's memory limit: 384 MiB for the process, its write log and open
 * transactions, 128 MiB that an import reads ahead, and 32 MiB of stored files that an export reads ahead.
 */
const FIXED_MEMORY = Size.mebibytes(384 + 128 + 32);

/**
 * The most that a V8 isolate, which runs one function at a time, can allocate: 96 MiB of heap and 64 MiB of array
 * buffers. These are Convex's defaults, because with less a function that works elsewhere could fail here.
 */
const ISOLATE_MEMORY = Size.mebibytes(96 + 64);

/**
 * How long a query or mutation may wait for one of Convex's concurrency slots. It is twice Convex's default, because
 * these settings allow fewer concurrent calls, so the queue is longer.
 */
const SLOT_WAIT = Duration.seconds(10);

/**
 * How long a call that has a concurrency slot may wait for a V8 isolate, which may still be resetting after the
 * previous call. Convex's default under load, 200 ms, assumes spare isolates. The number of slots bounds this queue.
 */
const ISOLATE_WAIT = Duration.seconds(5);

/** Each Convex cache's share of the task's memory limit. Together they take an eighth. */
const CACHE_SHARES = {
  UDF_CACHE_MAX_SIZE: 1 / 32,
  INDEX_CACHE_SIZE: 1 / 32,
  FUNRUN_INDEX_CACHE_SIZE: 1 / 64,
  FUNRUN_MODULE_CACHE_SIZE: 1 / 64,
  FUNRUN_CODE_CACHE_SIZE: 1 / 64,
  SOURCE_MAP_CACHE_MAX_SIZE_BYTES: 1 / 64,
};

/**
 * Multipart upload parts that a Convex export holds in memory: 8 uploading, 4 queued, 1 waiting, and 1 being filled.
 */
const BUFFERED_PARTS = 14;
/**
 * Size of an export's upload parts per GiB of the memory limit. Convex writes an export in chunks of this size, which
 * is also S3's minimum part size.
 */
const PART_SIZE_PER_GIB = Size.mebibytes(5);

/** Returns Convex's tuning variables for a task's hard memory limit. A limit below the minimum counts as the minimum. */
export function convexSettings(memoryLimit: Size): Record<string, string> {
  const limit = Math.max(memoryLimit.bytes, MIN_CONVEX_MEMORY.bytes);
  const limitGib = limit / Size.gibibytes(1).bytes;
  const caches = Object.entries(CACHE_SHARES).map(([name, share]) => [name, Math.floor(limit * share)] as const);
  const cacheBytes = caches.reduce((sum, [, bytes]) => sum + bytes, 0);
  // Do not round the memory reserved for an export's upload buffers. With rounding, a higher memory limit could leave
  // room for fewer V8 isolates.
  const exportBytes = BUFFERED_PARTS * PART_SIZE_PER_GIB.bytes * limitGib;
  const isolates = Math.floor((limit - FIXED_MEMORY.bytes - cacheBytes - exportBytes) / ISOLATE_MEMORY.bytes);
  const settings = {
    MAX_BYTES_WRITTEN_PER_SECOND: WRITE_LIMIT.bytes,
    MAX_IMPORT_AGE_SECONDS: MAX_IMPORT_AGE.seconds,
    STORAGE_MAX_INTERMEDIATE_PART_SIZE: PART_SIZE_PER_GIB.bytes * Math.floor(limitGib),
    ...Object.fromEntries(caches),
    ...divideIsolates(isolates),
    APPLICATION_FUNCTION_RUNNER_SEMAPHORE_TIMEOUT: SLOT_WAIT.milliseconds,
    ISOLATE_QUEUE_IDLE_TIMEOUT_MS: ISOLATE_WAIT.milliseconds,
    ISOLATE_QUEUE_CONGESTED_TIMEOUT_MS: ISOLATE_WAIT.milliseconds,
    // Set Convex's thread counts explicitly. They default to the host's core count, whatever the task's memory limit.
    RUNTIME_WORKER_THREADS: 4,
    V8_THREADS: 2,
  };
  return Object.fromEntries(Object.entries(settings).map(([name, value]) => [name, String(value)]));
}

/**
 * Divides the V8 isolates among queries, mutations and actions. Their concurrency limits add up to the number of
 * isolates, so that a burst of one kind cannot starve another.
 */
function divideIsolates(isolates: number): Record<string, number> {
  const mutations = Math.floor(isolates / 3);
  const actions = Math.max(1, Math.floor(isolates / 6));
  return {
    MAX_ISOLATE_WORKERS: isolates,
    APPLICATION_MAX_CONCURRENT_QUERIES: isolates - mutations - actions,
    APPLICATION_MAX_CONCURRENT_MUTATIONS: mutations,
    APPLICATION_MAX_CONCURRENT_V8_ACTIONS: actions,
  };
}
