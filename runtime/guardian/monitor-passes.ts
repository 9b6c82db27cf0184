/**
 * Detects a second worker from the passes (periodic runs) of the app's data source monitor. Ingestion runs cannot
 * reveal a second worker, because the app starts them under a lock. The monitor takes no lock, runs only on the
 * worker's timer, and first fires a full interval after the worker starts. Restarts and failovers therefore only
 * lengthen the time between passes, while two workers produce two interleaved series.
 */

const MINUTE_MS = 60_000;
/** The app's default interval between monitor passes. */
const DEFAULT_INTERVAL_MS = 5 * MINUTE_MS;
/**
 * Tolerance for a pass's timestamp, as a fraction of the interval. Timestamps vary because a pass reads the store
 * first.
 */
const JITTER_FRACTION = 0.1;
/**
 * Upper limit of the timestamp tolerance. Well below one minute, the smallest difference between intervals that the app
 * accepts.
 */
const MAX_JITTER_MS = 20_000;
/**
 * Longest time, in monitor intervals, that four consecutive monitor passes may span to indicate two workers. One
 * worker's four passes span at least 2 intervals, however they are delayed; two workers' span 1.5 or less.
 */
const MAX_SPAN_INTERVALS = 1.75;
/**
 * Minimum time, in monitor intervals, for which interleaved monitor passes count as evidence of two workers. Two
 * workers repeat the pattern once per interval, so the evidence must last longer than that.
 */
const MIN_RETENTION_INTERVALS = 1.25;

export interface MarketDataSourceStatus {
  pair?: string;
  source_type?: string;
  last_seen_at?: string | null;
  updated_at?: string | null;
}

export class DuplicateWorkerDetector {
  private previous: MarketDataSourceStatus | undefined;
  /**
   * Timestamps of the data source monitor's last four passes, each according to the clock of the worker that ran it.
   */
  private recent: number[] = [];
  /** Maps the timestamp of each monitor pass that indicates a second worker to the time when that was last detected. */
  private readonly interleaved = new Map<number, number>();

  /** @param intervalMs Interval of the worker's data source monitor. */
  constructor(private readonly intervalMs: number = DEFAULT_INTERVAL_MS) {}

  /**
   * Records a pass of the app's data source monitor if the `trades` row has a new `updated_at` but an unchanged
   * `last_seen_at`. A pass rewrites only the former, whereas an order, the only other writer, changes both.
   * @param rows Response of GET /data-sources/status.
   */
  observe(rows: readonly (MarketDataSourceStatus | null)[], now: number): void {
    const row = rows.find((each) => each?.source_type === "trades");
    if (!row) return;
    const { previous } = this;
    this.previous = row;
    if (
      !previous ||
      previous.pair !== row.pair ||
      previous.last_seen_at !== row.last_seen_at ||
      previous.updated_at === row.updated_at
    )
      return;
    const at = Date.parse(row.updated_at ?? "");
    if (Number.isNaN(at) || this.recent.includes(at)) return;
    this.recent = [...this.recent.slice(-3), at];
    if (isInterleaved(this.recent, this.intervalMs)) for (const pass of this.recent) this.interleaved.set(pass, now);
  }

  /**
   * Returns the number of monitor passes within the window that alternate between two workers. It is 0 for a single
   * worker.
   */
  countInterleaved(windowMs: number, now: number): number {
    const from = now - Math.max(windowMs, MIN_RETENTION_INTERVALS * this.intervalMs);
    for (const [pass, seenAt] of this.interleaved) if (seenAt <= from) this.interleaved.delete(pass);
    return this.interleaved.size;
  }
}

/** Returns whether four monitor passes alternate between two workers' timers (A, B, A, B). */
function isInterleaved(passes: readonly number[], intervalMs: number): boolean {
  if (passes.length < 4) return false;
  const [a1, b1, a2, b2] = passes;
  const near = (ms: number, expected: number) =>
    Math.abs(ms - expected) <= Math.min(JITTER_FRACTION * intervalMs, MAX_JITTER_MS);
  // Ignore evenly spaced monitor passes if half the expected interval is a whole number of minutes: the app accepts
  // that setting, so a single worker configured with it would produce the same passes.
  const ambiguous = intervalMs % (2 * MINUTE_MS) === 0 && near(b1 - a1, intervalMs / 2);
  return (
    near(a2 - a1, intervalMs) &&
    near(b2 - b1, intervalMs) &&
    Math.abs(b2 - a1) <= MAX_SPAN_INTERVALS * intervalMs &&
    !ambiguous
  );
}
