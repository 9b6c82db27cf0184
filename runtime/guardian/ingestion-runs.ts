/**
 * Assesses the worker from ingestion runs, the retry queue and data source status, as the app's API returns them.
 */
import { isInFuture } from "../shared/clock-skew";
import { MANUAL_UNLOCK_RUN_ERROR_SUMMARY } from "../shared/ingest-locks";
import type { Clocks } from "./clock-and-logger";
import { RenewalAge } from "./timestamp-ages";

export interface IngestionRun {
  id: string;
  source_type: string;
  source_id?: string | null;
  feed?: string | null;
  /** "running", "succeeded", "failed", or "abandoned", which the platform sets on a run whose worker has stopped. */
  status: string;
  started_at: string;
  finished_at?: string | null;
  error_summary?: string | null;
}

export interface RetryQueueItem {
  id: string;
  status?: string;
  created_at?: string;
  updated_at?: string;
}

/**
 * Error summaries of runs that were failed only to release their lock: by a data import (scripts/data/convex/runs.ts),
 * by the app's script, or by the app's lock timeout. They are not write failures.
 */
const RELEASE_SUMMARIES = ["closed by data import", MANUAL_UNLOCK_RUN_ERROR_SUMMARY, "timeout"];

const sourceFeedKey = (run: IngestionRun): string => `${run.source_type}/${run.source_id ?? "-"}/${run.feed ?? "-"}`;

/** Groups runs by source and feed, oldest first. */
function groupRunsBySource(runs: readonly IngestionRun[]): Map<string, IngestionRun[]> {
  const groups: Map<string, Map<string, IngestionRun>> = new Map();
  for (const run of runs) {
    if (!Number.isFinite(Date.parse(run.started_at))) continue;
    const group = groups.get(sourceFeedKey(run)) ?? new Map<string, IngestionRun>();
    group.set(run.id, run);
    groups.set(sourceFeedKey(run), group);
  }
  return new Map(
    [...groups].map(([key, group]) => [
      key,
      [...group.values()].sort((a, b) => Date.parse(a.started_at) - Date.parse(b.started_at)),
    ]),
  );
}

/**
 * Returns the IDs of runs that failed within the window and have no later successful run for the same source and feed.
 * The last failure is excluded while a later run is in progress: a stopped worker leaves one failed run per feed, and
 * its successor's first run may still succeed. If that run also fails, both count.
 */
export function findFailedIngestionRunIds(
  runs: readonly IngestionRun[],
  { now, windowMs, timeoutMs }: { now: number; windowMs: number; timeoutMs: number },
): string[] {
  return [...groupRunsBySource(runs).values()].flatMap((group) => {
    const lastSuccess = group.map((run) => run.status).lastIndexOf("succeeded");
    const since = group.slice(lastSuccess + 1).filter((run) => !RELEASE_SUMMARIES.includes(run.error_summary ?? ""));
    const last = since.at(-1);
    const underWay = last?.status === "running" && now - Date.parse(last.started_at) < timeoutMs;
    const failed = since.filter((run) => run.status === "failed");
    return (underWay ? failed.slice(0, -1) : failed)
      .filter((run) => Date.parse(run.started_at) > now - windowMs)
      .map((run) => run.id);
  });
}

/**
 * Returns the IDs of retry queue items that have been pending for longer than `windowMs`, or failed permanently within
 * `lookBackMs`. Older permanent failures are ignored, because they stay in the queue forever.
 */
export function findUnresolvedRetryQueueItemIds(
  items: readonly RetryQueueItem[],
  {
    now,
    ageOf = (at) => now - at,
    windowMs,
    lookBackMs,
  }: { now: number; ageOf?: (createdAt: number) => number; windowMs: number; lookBackMs: number },
): string[] {
  return items
    .filter((item) => {
      const created = Date.parse(item.created_at ?? "");
      if (item.status === "succeeded" || !(ageOf(created) >= windowMs)) return false;
      if (item.status !== "failed") return true;
      const givenUp = Date.parse(item.updated_at ?? item.created_at ?? "");
      return givenUp > now - lookBackMs;
    })
    .map((item) => item.id);
}

/**
 * Sources whose `last_seen_at` is the time when data arrived. The others are unsuitable: a candle's timestamp is its
 * closing time, up to a month ahead; the funding and news feeds stay within their thresholds for hours after the worker
 * stops; and `trades` are the API's own orders.
 */
const LIVE_SOURCES = new Set([
  "bingx_orderbook",
  "bingx_trades",
  "bingx_ticker",
  "bingx_mark_price",
  "bingx_index_price",
  "bingx_open_interest",
]);

interface SourceStatus {
  pair?: string;
  source_type: string;
  last_seen_at?: string | null;
  freshness_threshold_seconds: number;
}

export class MarketDataFreshness {
  private readonly ages = new Map<string, RenewalAge>();
  /** The worker's clock minus the steady clock. NaN until market data has been fresh. */
  private workerOffsetMs = NaN;

  constructor(private readonly clocks: Clocks) {}

  /**
   * Returns whether market data is arriving: an enabled live source was seen within the strictest freshness threshold
   * of those sources, beyond which the app refuses to trade. A timestamp in the future counts only while it advances.
   * @param rows Response of GET /data-sources/status.
   */
  check(rows: unknown): boolean {
    const live: SourceStatus[] = Array.isArray(rows)
      ? rows.filter(
          (row) => LIVE_SOURCES.has(row?.source_type) && row.enabled !== false && row.freshness_threshold_seconds > 0,
        )
      : [];
    const limitMs = 1000 * Math.min(...live.map((row) => row.freshness_threshold_seconds));
    const fresh = live
      .map((row) => ({ at: Date.parse(row.last_seen_at ?? ""), ageMs: this.measureAge(row) }))
      .filter(({ ageMs }) => ageMs <= limitMs);
    const workerNow = Math.max(...fresh.map(({ at, ageMs }) => at + ageMs));
    if (fresh.length > 0) this.workerOffsetMs = workerNow - this.clocks.steadyNow();
    return fresh.length > 0;
  }

  /** Returns the time for comparisons with the worker's timestamps: its own, if arriving data shows a skew. */
  readWorkerClock(): number {
    const [now, workerNow] = [this.clocks.now(), this.clocks.steadyNow() + this.workerOffsetMs];
    return isInFuture(now, workerNow) || isInFuture(workerNow, now) ? workerNow : now;
  }

  private measureAge({ pair, source_type, last_seen_at }: SourceStatus): number {
    const key = `${pair}/${source_type}`;
    const age = this.ages.get(key) ?? new RenewalAge(this.clocks);
    this.ages.set(key, age);
    return age.measure(Date.parse(last_seen_at ?? ""));
  }
}
