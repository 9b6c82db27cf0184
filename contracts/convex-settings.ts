/**
 * Tuning variables ("knobs") of the Convex backend. Its defaults assume far more memory than the task has, so they are
 * derived from the task's limit (docs/decisions/0025-convex-settings.md). Convex ignores an unknown variable silently:
 * add each name to __tests__/contracts/convex-knobs.json after checking it in Convex's source.
 */
import { Duration, Size } from "./units";

/** Age after which Convex refuses to start or resume an import. It is Convex's default; object expiry depends on it. */
export const MAX_IMPORT_AGE = Duration.days(7);

/** The smallest memory limit that the settings fit. It holds four isolates, as many as a push of functions uses. */
export const MIN_CONVEX_MEMORY = Size.mebibytes(1_536);

/**
 * Bytes of documents and index entries that may be committed per second. Above it, an import waits, but the app's
 * mutations fail. One import batch holds up to 8 MiB of documents, twice the default; this allows about four.
 */
const WRITE_LIMIT = Size.mebibytes(32);

/**
 * Memory that does not depend on the limit: an allowance of 384 MiB for the process, its write log and open
 * transactions, 128 MiB that an import reads ahead, and 32 MiB of stored files that an export reads ahead.
 */
const FIXED_MEMORY = Size.mebibytes(384 + 128 + 32);

/**
 * The most that a V8 isolate, which runs one function at a time, can allocate: 96 MiB of heap and 64 MiB of array
 * buffers. These are Convex's defaults, because with less a function that works elsewhere could fail here.
 */
const ISOLATE_MEMORY = Size.mebibytes(96 + 64);

/** How long a query or mutation may wait for a slot. Twice Convex's default, because fewer slots mean a longer queue. */
const SLOT_WAIT = Duration.seconds(10);

/**
 * How long a call that has a slot may wait for an isolate, which resets itself after the previous call has freed the
 * slot. Convex's default under load is 200 ms, and assumes spare isolates. The slots bound this queue.
 */
const ISOLATE_WAIT = Duration.seconds(5);

/** Each cache's share of the memory limit. Together they take an eighth. */
const CACHE_SHARES = {
  UDF_CACHE_MAX_SIZE: 1 / 32,
  INDEX_CACHE_SIZE: 1 / 32,
  FUNRUN_INDEX_CACHE_SIZE: 1 / 64,
  FUNRUN_MODULE_CACHE_SIZE: 1 / 64,
  FUNRUN_CODE_CACHE_SIZE: 1 / 64,
  SOURCE_MAP_CACHE_MAX_SIZE_BYTES: 1 / 64,
};

/** Parts that an export holds in memory: 8 uploading, 4 queued, 1 waiting for the queue and 1 being filled. */
const BUFFERED_PARTS = 14;
/** An export is written in chunks of this size, so parts are a multiple of it. It is also S3's smallest part. */
const PART_SIZE_PER_GIB = Size.mebibytes(5);

/** Returns Convex's tuning variables for a task's hard memory limit. A limit below the minimum counts as the minimum. */
export function convexSettings(memoryLimit: Size): Record<string, string> {
  const limit = Math.max(memoryLimit.bytes, MIN_CONVEX_MEMORY.bytes);
  const limitGib = limit / Size.gibibytes(1).bytes;
  const caches = Object.entries(CACHE_SHARES).map(([name, share]) => [name, Math.floor(limit * share)] as const);
  const cacheBytes = caches.reduce((sum, [, bytes]) => sum + bytes, 0);
  // Reserve for the unrounded part size, so that a higher limit never yields fewer isolates.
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
    // Both default to the host's core count, which the task's memory does not grow with.
    RUNTIME_WORKER_THREADS: 4,
    V8_THREADS: 2,
  };
  return Object.fromEntries(Object.entries(settings).map(([name, value]) => [name, String(value)]));
}

/**
 * Divides the isolates among the kinds of function. There are no more slots than isolates, so that a burst of one kind
 * cannot take the isolates of another.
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
