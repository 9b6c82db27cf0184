/** What ingestion runs and the retry queue say of the worker; pure. Rows are as the app's API gives them. */

export interface Run {
  id: string;
  source_type: string;
  source_id?: string | null;
  feed?: string | null;
  /** running, succeeded, failed; or abandoned, which the platform writes of a run whose worker is gone */
  status: string;
  started_at: string;
  finished_at?: string | null;
  error_summary?: string | null;
}

export interface RetryItem {
  id: string;
  status?: string;
  created_at?: string;
  updated_at?: string;
}

/** Of runs that a data import found "running", and closed: nobody failed to write them (scripts/data/convex/runs.ts). */
const CLOSED_BY_IMPORT = "closed by data import";

const keyOf = (run: Run): string => `${run.source_type}/${run.source_id ?? "-"}/${run.feed ?? "-"}`;

/** @returns each source and feed with its runs, oldest first */
function bySource(runs: readonly Run[]): Map<string, Run[]> {
  const groups: Map<string, Map<string, Run>> = new Map();
  for (const run of runs) {
    if (!Number.isFinite(Date.parse(run.started_at))) continue;
    const group = groups.get(keyOf(run)) ?? new Map<string, Run>();
    group.set(run.id, run);
    groups.set(keyOf(run), group);
  }
  return new Map(
    [...groups].map(([key, group]) => [
      key,
      [...group.values()].sort((a, b) => Date.parse(a.started_at) - Date.parse(b.started_at)),
    ]),
  );
}

/**
 * Runs that failed in the window and that no later run of the same source and feed made good. The last of them is left
 * out while a later run is under way: a worker that was stopped leaves one in each feed, and its successor's first run
 * may still make them good. When that fails too, both count.
 * @returns their ids
 */
export function failedRuns(
  runs: readonly Run[],
  { now, windowMs, timeoutMs }: { now: number; windowMs: number; timeoutMs: number },
): string[] {
  return [...bySource(runs).values()].flatMap((group) => {
    const lastSuccess = group.map((run) => run.status).lastIndexOf("succeeded");
    const since = group.slice(lastSuccess + 1).filter((run) => run.error_summary !== CLOSED_BY_IMPORT);
    const last = since.at(-1);
    const underWay = last?.status === "running" && now - Date.parse(last.started_at) < timeoutMs;
    const failed = since.filter((run) => run.status === "failed");
    return (underWay ? failed.slice(0, -1) : failed)
      .filter((run) => Date.parse(run.started_at) > now - windowMs)
      .map((run) => run.id);
  });
}

/**
 * Writes that are not made good: waiting for longer than the window, or given up
 * within the look-back. What was given up before it is history, and stays in the queue for ever.
 * @returns their ids
 */
export function unresolvedRetries(
  items: readonly RetryItem[],
  { now, windowMs, lookBackMs }: { now: number; windowMs: number; lookBackMs: number },
): string[] {
  return items
    .filter((item) => {
      const created = Date.parse(item.created_at ?? "");
      if (item.status === "succeeded" || !(created <= now - windowMs)) return false;
      if (item.status !== "failed") return true;
      const givenUp = Date.parse(item.updated_at ?? item.created_at ?? "");
      return givenUp > now - lookBackMs;
    })
    .map((item) => item.id);
}

/**
 * Sources whose `last_seen_at` is when data arrived. A candle's is its closing time, up to a month ahead; funding and news
 * stay within their limits for hours after the worker stops; and `trades` are the API's own orders.
 */
const LIVE_SOURCES = new Set([
  "bingx_orderbook",
  "bingx_trades",
  "bingx_ticker",
  "bingx_mark_price",
  "bingx_index_price",
  "bingx_open_interest",
]);

/**
 * Whether market data arrives: an enabled live source was seen within the strictest of their limits, past which the app
 * itself refuses to trade. A timestamp further than that in the future is no evidence.
 * @param rows answer of GET /data-sources/status
 */
export function provesFreshness(rows: unknown, now: number): boolean {
  const live: { last_seen_at?: string | null; freshness_threshold_seconds: number }[] = Array.isArray(rows)
    ? rows.filter(
        (row) => LIVE_SOURCES.has(row?.source_type) && row.enabled !== false && row.freshness_threshold_seconds > 0,
      )
    : [];
  const limitMs = 1000 * Math.min(...live.map((row) => row.freshness_threshold_seconds));
  return live.some((row) => Math.abs(now - Date.parse(row.last_seen_at ?? "")) <= limitMs);
}
